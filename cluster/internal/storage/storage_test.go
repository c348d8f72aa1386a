package storage

import (
	"errors"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/fsm"
)

func TestLoadStopsAtTheCommitIndex(t *testing.T) {
	d, err := Open(t.TempDir(), hclog.NewNullLogger(), logstore.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Store.Close()
	data, err := fsm.Command{Op: fsm.Barrier{}}.Encode()
	for i := range uint64(3) {
		err = errors.Join(err, d.Store.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: data}))
	}
	if err := errors.Join(err, d.Store.SaveCommitIndex(1)); err != nil {
		t.Fatal(err)
	}
	for identityCommit, want := range []uint64{1, 1, 2} {
		state := fsm.New(fsm.Config{})
		if err := d.Load(state, uint64(identityCommit)); err != nil || state.View().Index != want {
			t.Errorf("identityCommit %d: loaded up to %d, want %d: %v", identityCommit, state.View().Index, want, err)
		}
	}
}
