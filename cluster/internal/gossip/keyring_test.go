package gossip

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestRotationReachesDiskAndMemberlist(t *testing.T) {
	dir, old, next := t.TempDir(), []byte("0123456789abcdef"), []byte("fedcba9876543210")
	load := func() *Ring {
		r, err := LoadRing("n1", dir, old, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := load()
	live, err := r.forGossip()
	if err != nil {
		t.Fatal(err)
	}
	add, use, remove := KeyRequest{Action: "add", Key: next}, KeyRequest{Action: "use", ID: KeyID(next)}, KeyRequest{Action: "remove", ID: KeyID(old)}
	for _, early := range []KeyRequest{use, remove} {
		if err := r.Change(early); !errors.As(err, new(RefusedError)) {
			t.Errorf("%s before add = %v, want RefusedError", early.Action, err)
		}
	}
	if err := r.Change(KeyRequest{Action: "add", Key: []byte("short")}); !errors.As(err, new(InvalidKeyError)) {
		t.Errorf("adding a short key = %v, want InvalidKeyError", err)
	}
	for _, o := range []KeyRequest{add, add, use, use, remove, remove} {
		if err := r.Change(o); err != nil {
			t.Fatalf("%s: %v", o.Action, err)
		}
	}
	if keys := live.GetKeys(); len(keys) != 1 || !bytes.Equal(keys[0], next) {
		t.Errorf("memberlist's keys = %q, want only the new key", keys)
	}
	if got := load().IDs(); !slices.Equal(got, []string{KeyID(next)}) {
		t.Errorf("keys after a restart = %v, want only the new key", got)
	}
}
