package client

import (
	"bytes"
	"testing"

	"floe/transport/ice/proto"
)

func TestDedupeContextHasItsReleasedEncoding(t *testing.T) {
	for cluster, want := range map[string]map[string]string{
		"":  {"floe.origin": "n/1", "floe.seq": "42"},
		"c": {"floe.origin": "n/1", "floe.seq": "42", "floe.cluster": "c"},
	} {
		if got := appendDedupeContext(nil, "n/1", 42, 0, cluster); !bytes.Equal(got, proto.NewContext(want)) {
			t.Errorf("got %q, want %v", got, want)
		}
	}
}
