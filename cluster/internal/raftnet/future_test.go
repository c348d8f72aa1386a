package raftnet

import (
	"errors"
	"reflect"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/fsm"
)

// This fails if a new version of Raft breaks the reflection in failOnShutdown.
func TestFailOnShutdownSetsTheShutdownChannelOfEveryFuture(t *testing.T) {
	r, transport := unconfiguredRaft(t)
	defer transport.Close()
	for name, request := range map[string]func() raft.Future{
		"verify":   r.VerifyLeader,
		"transfer": func() raft.Future { return r.LeadershipTransfer() },
		"apply":    func() raft.Future { return r.Apply(nil, 0) },
	} {
		f := request()
		if err := f.Error(); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("%s: %v", name, err)
		}
		f = request()
		failOnShutdown(f, make(chan struct{}))
		v := reflect.Indirect(reflect.ValueOf(f)).FieldByName("ShutdownCh")
		if !v.IsValid() || v.IsNil() {
			t.Errorf("%s: failOnShutdown did not set the future's ShutdownCh", name)
		}
	}
	if err := r.Shutdown().Error(); err != nil {
		t.Error(err)
	}
}

// unconfiguredRaft returns a Raft instance that has no configuration and so stays idle.
func unconfiguredRaft(t *testing.T) (*raft.Raft, *raft.InmemTransport) {
	t.Helper()
	c := raft.DefaultConfig()
	c.LocalID, c.Logger, c.BatchApplyCh = "idle", hclog.NewNullLogger(), true
	_, transport := raft.NewInmemTransport("idle")
	store := raft.NewInmemStore()
	r, err := raft.NewRaft(c, fsm.New(fsm.Config{}), store, store, raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	return r, transport
}
