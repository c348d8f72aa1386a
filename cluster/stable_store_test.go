package cluster_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/cluster/logstore/faulty"
)

func TestBootstrapResumesAfterACrash(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.Empty(t)
		n := c.Add(func(cfg *cluster.Config) {
			cfg.Backend = faulty.Wrap(logstore.OpenBolt, func(op string) error {
				if op == faulty.StoreLogs {
					return errors.New("power lost")
				}
				return nil
			})
		})
		if n.Err() == nil {
			t.Fatal("the first entry was written despite the injected crash")
		}
		n.Config.Backend = nil
		n.Start()
		c.WaitReady()
	})
}

// watchedStore counts the writes of a vote's candidate and term.
type watchedStore struct {
	logstore.Backend
	candidates, terms, termsFirst atomic.Int64
}

func (s *watchedStore) Set(key, value []byte) error {
	switch string(key) {
	case "LastVoteCand":
		s.candidates.Add(1)
	case "LastVoteTerm":
		if s.terms.Add(1) > s.candidates.Load() {
			s.termsFirst.Add(1)
		}
	}
	return s.Backend.Set(key, value)
}

func watchStores(stores map[string]*watchedStore) func(*cluster.Config) {
	return func(cfg *cluster.Config) {
		s := &watchedStore{}
		stores[cfg.ID] = s
		cfg.SnapshotThreshold, cfg.SnapshotInterval = 20, time.Second
		cfg.Backend = func(path string) (_ logstore.Backend, err error) {
			s.Backend, err = logstore.OpenBolt(path)
			return s, err
		}
	}
}

func TestVoteIsStoredCandidateFirst(t *testing.T) {
	bubble(t, func(t *testing.T) {
		stores := map[string]*watchedStore{}
		c := clustertest.New(t, 2, watchStores(stores))
		must(t, c.Leader().Transfer(t.Context(), "", "test"))
		for _, n := range c.Nodes {
			if early := stores[n.Name].termsFirst.Load(); early > 0 || n.Identity().VoteTerm != n.Term() {
				t.Errorf("%s: %d terms stored before their candidate; last vote in term %d of %d", n.Name, early, n.Identity().VoteTerm, n.Term())
			}
		}
	})
}

func TestSnapshotLeavesNoUncommittedEntry(t *testing.T) {
	bubble(t, func(t *testing.T) {
		stores := map[string]*watchedStore{}
		c := clustertest.New(t, 3, watchStores(stores))
		old := c.Leader()
		c.Network.Isolate(old.Name, c.Names()...)
		if _, err := old.Propose(t.Context(), create("never committed"), "test"); !errors.As(err, new(*cluster.Unknown)) {
			t.Fatalf("a change at the isolated leader: %v", err)
		}
		stale, err := stores[old.Name].LastIndex()
		must(t, err)
		next := waitOtherLeader(c, old)
		for i := range 80 {
			mustPropose(t, next, create(fmt.Sprint(i)))
			time.Sleep(100 * time.Millisecond)
		}
		must(t, next.Transfer(t.Context(), "", "test")) // a new term stops the gate from resending old entries
		c.Network.HealAll()
		c.WaitReady()
		mustPropose(t, old, create("after the snapshot"))
		if err := stores[old.Name].GetLog(stale, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
			t.Errorf("entry %d is still in the log: %v", stale, err)
		}
	})
}
