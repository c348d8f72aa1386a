package certs

import (
	"crypto/x509"
	"testing"
	"time"
)

func TestHolderHasAnIntermediateOnlyIfThatEndsFirst(t *testing.T) {
	ending := func(second int64) *x509.Certificate { return &x509.Certificate{NotAfter: time.Unix(second, 0)} }
	leaf, root := ending(200), ending(900)
	for end, want := range map[int64]time.Time{100: time.Unix(100, 0), 200: {}, 300: {}} {
		h := HolderOf(leaf, [][]*x509.Certificate{{leaf, ending(end), root}})
		if !h.Intermediate.Ends.Equal(want) {
			t.Errorf("an intermediate that ends at %d: got %v, want %v", end, h.Intermediate.Ends, want)
		}
	}
}
