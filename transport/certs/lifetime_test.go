package certs_test

import (
	"math/big"
	"testing"
	"time"

	"floe/transport/certs"
)

func TestIssueTimeIsRecordedOrElseNotBefore(t *testing.T) {
	now := time.Now()
	pair, err := newTestCA(t, "demo").Issue(certs.Name{Node: "n1"}, nil, now, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if got := certs.HolderOf(pair.Cert, nil).Issued; got != now.UnixNano() {
		t.Errorf("issued at %d, want %d", got, now.UnixNano())
	}
	for _, serial := range []string{"1", "floe", "floe0123456789abcdef"} {
		pair.Cert.SerialNumber = new(big.Int).SetBytes([]byte(serial))
		if got := certs.HolderOf(pair.Cert, nil).Issued; got != pair.Cert.NotBefore.UnixNano() {
			t.Errorf("with the serial %q: issued at %d, want NotBefore", serial, got)
		}
	}
}

func TestAuthorityIsDueOnlyNearItsEnd(t *testing.T) {
	n1 := newTestCA(t, "demo").node("n1", time.Hour)
	_, ends := n1.Ends()
	_, early := n1.EndsIfDue(ends.Add(-certs.WarnBefore))
	_, late := n1.EndsIfDue(ends.Add(-time.Hour))
	if !early.IsZero() || late.IsZero() || !late.Equal(ends) {
		t.Errorf("the CA ends %v, and is due with %v and %v", ends, early, late)
	}
}
