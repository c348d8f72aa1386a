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
	add, use, remove := KeyOrder{Do: "add", Key: next}, KeyOrder{Do: "use", ID: KeyID(next)}, KeyOrder{Do: "remove", ID: KeyID(old)}
	for _, early := range []KeyOrder{use, remove} {
		if err := r.Change(early); !errors.As(err, new(RefusedError)) {
			t.Errorf("%s before add: %v", early.Do, err)
		}
	}
	if err := r.Change(KeyOrder{Do: "add", Key: []byte("short")}); !errors.As(err, new(InvalidKeyError)) {
		t.Errorf("a short key: %v", err)
	}
	for _, o := range []KeyOrder{add, add, use, use, remove, remove} {
		if err := r.Change(o); err != nil {
			t.Fatalf("%s: %v", o.Do, err)
		}
	}
	if keys := live.GetKeys(); len(keys) != 1 || !bytes.Equal(keys[0], next) {
		t.Errorf("memberlist has %q", keys)
	}
	if got := load().IDs(); !slices.Equal(got, []string{KeyID(next)}) {
		t.Errorf("after a restart: %v", got)
	}
}
