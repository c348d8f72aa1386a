package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/datadir"
	"floe/scripts/floetest/poll"
	"floe/scripts/floetest/virtual"
)

// machine is a state machine that records the applied indexes.
type machine struct {
	mu      sync.Mutex
	applied []uint64
}

func (m *machine) Apply(l *raft.Log) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = append(m.applied, l.Index)
	return nil
}

func (m *machine) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.applied)
}

func (m *machine) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("not in this test") }
func (m *machine) Restore(io.ReadCloser) error         { return nil }

// node is a Raft instance on a Store, set up as package cluster does it.
type node struct {
	raft  *raft.Raft
	fsm   *machine
	store *ForRaft
	snaps *Snapshots
	trans *raft.InmemTransport
}

func raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = "n1"
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
	c.CommitTimeout = 5 * time.Millisecond
	c.RestoreCommittedLogs = true
	c.Logger = hclog.NewNullLogger()
	return c
}

// start runs a node on dir, without a connection to any other node.
func start(t *testing.T, dir string, cfg Config, logs func(*ForRaft) raft.LogStore) *node {
	t.Helper()
	n := &node{fsm: new(machine), snaps: openSnapshots(t, dir)}
	n.store = open(t, dir, cfg).ForRaft(n.snaps)
	_, n.trans = raft.NewInmemTransport("n1")
	err := n.store.Start(func() (err error) {
		n.raft, err = raft.NewRaft(raftConfig(), n.fsm, logs(n.store), n.store, n.snaps, n.trans)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.stop)
	return n
}

func (n *node) stop() {
	n.raft.Shutdown().Error()
	n.trans.Close()
	n.store.Close()
}

func plain(r *ForRaft) raft.LogStore { return r }

// replaying exposes the real commit index, so that Raft replays the log itself.
func replaying(r *ForRaft) raft.LogStore { return r.Store }

var waitFor = poll.Until

// lead starts a single-node cluster and applies the given number of entries.
func lead(t *testing.T, dir string, cfg Config, entries int) *node {
	t.Helper()
	n := start(t, dir, cfg, plain)
	n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}})
	waitFor(t, "leader", func() bool { return n.raft.State() == raft.Leader })
	for i := range entries {
		if err := n.raft.Apply(fmt.Appendf(nil, "v%d", i), time.Second).Error(); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

// Simulates a crash by copying the file of a running node, and starts a node from the copy.
func TestRestartReplaysCommittedEntries(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		dir, copied := t.TempDir(), t.TempDir()
		n := lead(t, dir, Config{}, 20)
		// Appending the barrier stores the commit index of the last change.
		if err := n.raft.Barrier(time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		copyFile(t, filepath.Join(dir, datadir.Log), filepath.Join(copied, datadir.Log))
		s := open(t, copied, Config{})
		commit, err := s.GetCommitIndex()
		if err != nil {
			t.Fatal(err)
		}
		fsm := new(machine)
		reached, err := s.Replay(0, func(l *raft.Log) error { fsm.Apply(l); return nil })
		if err != nil || reached != commit || fsm.count() != 20 {
			t.Errorf("got %d commands up to %d (%v), want all 20 up to %d", fsm.count(), reached, err, commit)
		}
		s.Close()

		again := start(t, copied, Config{}, plain)
		waitFor(t, "leader after restart", func() bool { return again.raft.State() == raft.Leader })
		waitFor(t, "all entries applied", func() bool { return again.fsm.count() == 20 })
	})
}

// This test shows why ForRaft.GetCommitIndex returns 0: after its own replay, hashicorp/raft v1.8.0 starts without any
// members. If the test fails, the library has been fixed and the workaround can be removed.
func TestUpstreamReplayForgetsConfiguration(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		lead(t, dir, Config{}, 5).stop()
		n := start(t, dir, Config{}, replaying)
		f := n.raft.GetConfiguration()
		if err := f.Error(); err != nil {
			t.Fatal(err)
		}
		if got := len(f.Configuration().Servers); got != 0 {
			t.Errorf("got %d servers after raft's own replay: the library has been fixed", got)
		}
	})
}

// When a leader's store fails, later applies, elections and term changes must not crash the process, and Raft can still
// be shut down.
func TestFailureDoesNotPanicRaft(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var broken atomic.Bool
		cfg := Config{Backend: func(path string) (Backend, error) {
			b, err := OpenBolt(path)
			return &breakable{Backend: b, broken: &broken}, err
		}}
		n := lead(t, t.TempDir(), cfg, 3)
		broken.Store(true)
		if err := n.raft.Apply([]byte("lost"), time.Second).Error(); err == nil {
			t.Error("got an acknowledged change on a broken disk")
		}
		select {
		case <-n.store.Health().Done():
		case <-time.After(5 * time.Second):
			t.Fatal("Health is not done")
		}
		waitFor(t, "end of leadership", func() bool { return n.raft.State() != raft.Leader })
		waitFor(t, "the node to become a candidate", func() bool { return n.raft.State() == raft.Candidate })
		broken.Store(false)
		if err := n.raft.Apply([]byte("lost too"), 100*time.Millisecond).Error(); err == nil {
			t.Error("got an acknowledged change after a failure")
		}
	})
}

type breakable struct {
	Backend
	broken *atomic.Bool
}

func (b *breakable) StoreLogs(logs []*raft.Log) error {
	if b.broken.Load() {
		return errors.New("no space left on device")
	}
	return b.Backend.StoreLogs(logs)
}

func TestCacheServesEntriesUntilDeleted(t *testing.T) {
	dir := t.TempDir()
	r := open(t, dir, Config{}).ForRaft(openSnapshots(t, dir))
	logs := entries(1, 10)
	logs[6].Data = bytes.Repeat([]byte("x"), cacheBytes+1)
	if err := r.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	for _, want := range logs {
		var got raft.Log
		if err := r.GetLog(want.Index, &got); err != nil {
			t.Fatal(err)
		}
		diff(t, "entry", got, *want)
	}
	if err := r.DeleteRange(8, 10); err != nil {
		t.Fatal(err)
	}
	if err := r.GetLog(9, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("deleted entry: got %v, want ErrLogNotFound", err)
	}
}

func TestStartReturnsPanicsAndStorageFailures(t *testing.T) {
	r := open(t, t.TempDir(), Config{}).ForRaft(openSnapshots(t, t.TempDir()))
	if err := r.Start(func() error { panic("unrecognized log type") }); err == nil {
		t.Error("panic: got no error")
	}
	if err := r.Start(func() error { return nil }); err != nil {
		t.Errorf("got %v, want none", err)
	}
	r.Health().Fail("test", errors.New("disk gone"))
	if err := r.Start(func() error { return r.GetLog(1, new(raft.Log)) }); !is[*FailedError](err) {
		t.Errorf("failure: got %v, want FailedError", err)
	}
}
