package filesync

import (
	"errors"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
)

func commit(t *testing.T, s *fakecluster.Cluster, op fsm.Op) {
	t.Helper()
	if _, err := s.Commit(op); err != nil {
		t.Fatal(err)
	}
}

func loadOf(text string) fsm.Op {
	return fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(routing.Parse(text, routing.Options{}).Update)}
}

var subscription = fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.Subscribe, SubID: 1, Endpoint: "x:1"}}}

// newSubscribedState returns a cluster whose only routes are those of a subscription.
func newSubscribedState(t *testing.T) *fakecluster.Cluster {
	s := newState(t)
	commit(t, s, fsm.SetMember{Member: fsm.Member{ID: "n1", Incarnation: 1, Supports: fsm.ProgramVersion}})
	commit(t, s, subscription)
	return s
}

func wantAwaited(t *testing.T, f *FirstRoutes, want string) {
	t.Helper()
	if got := f.Awaited(f.Cluster.View()); got != want {
		t.Errorf("node %s awaits %q, want %q", f.Cluster.ID(), got, want)
	}
}

func TestAllNodesAwaitARoutesFileUntilItIsLoaded(t *testing.T) {
	const emptyTable = "newrt|start\nnewrt|end\n"
	for _, text := range []string{tableTo("a"), emptyTable} {
		s := newSubscribedState(t)
		routes := newRoutes(t, member{s, "n1"})
		own := &FirstRoutes{Flag: RoutesFlag, Cluster: routes.Cluster}
		other := &FirstRoutes{Cluster: member{s, "n2"}}
		wantAwaited(t, own, "--routes-file")
		wantAwaited(t, other, "")

		own.step(t.Context())
		other.step(t.Context())
		routes.step(t.Context()) // the file is missing
		edit(t, routes, tableTo("no host"), 1, 2)
		commit(t, s, loadOf("meid_map|start\nmme_ar|a:1|gnb\nmeid_map|end|1\n"))
		wantAwaited(t, own, "--routes-file")
		wantAwaited(t, other, "--routes-file of node n1")

		edit(t, routes, text, 2, 2)
		wantAwaited(t, own, "")
		wantAwaited(t, other, "")
	}
}

func TestRoutesFromAnotherSourceEndTheWait(t *testing.T) {
	config := derive.Config{MessageTypes: []derive.MessageType{{Name: "X"}}}
	configure := fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetConfig, Config: &config}}}
	for _, flag := range []string{RoutesFlag, PlatformFlag, SeedFlag} {
		for _, op := range []fsm.Op{loadOf(tableTo("a")), configure} {
			s := newSubscribedState(t)
			f := &FirstRoutes{Flag: flag, Cluster: member{s, "n1"}}
			wantAwaited(t, f, "--"+flag)

			commit(t, s, op)
			wantAwaited(t, f, "")
			index := s.View().Index
			f.step(t.Context())
			if s.View().Index != index {
				t.Errorf("--%s was announced to a cluster that has routes", flag)
			}
		}
	}
}

func TestPlatformIsAwaitedIfItIsRefusedButNotIfItIsEmpty(t *testing.T) {
	for want, config := range map[string]derive.Config{"--nbi-config": {MessageTypes: []derive.MessageType{{}}}, "": {}} {
		n1 := member{newSubscribedState(t), "n1"}
		(&Platform{Path: "f", Config: config, Cluster: n1, Log: hclog.NewNullLogger()}).Apply(t.Context())
		wantAwaited(t, &FirstRoutes{Flag: PlatformFlag, Cluster: n1}, want)
	}
}

func TestSeedIsNotAwaitedAgainWhenTheTableIsEmptied(t *testing.T) {
	s := newSubscribedState(t)
	commit(t, s, loadOf(tableTo("a")))
	commit(t, s, loadOf("newrt|start\nnewrt|end\n"))
	wantAwaited(t, &FirstRoutes{Flag: SeedFlag, Cluster: member{s, "n1"}}, "")
}

func TestFileIsNotAwaitedOnceItsNodeHasDroppedTheFlagOrIsNoMember(t *testing.T) {
	s := newSubscribedState(t)
	other := &FirstRoutes{Cluster: member{s, "n2"}}
	(&FirstRoutes{Flag: RoutesFlag, Cluster: member{s, "n3"}}).step(t.Context())
	wantAwaited(t, other, "")

	(&FirstRoutes{Flag: RoutesFlag, Cluster: member{s, "n1"}}).step(t.Context())
	restarted := &FirstRoutes{Cluster: member{s, "n1"}}
	wantAwaited(t, restarted, "")
	restarted.step(t.Context())
	wantAwaited(t, other, "")
}

func TestClusterThatHasServedRoutesNeverBeginsToWait(t *testing.T) {
	for _, flag := range []string{RoutesFlag, PlatformFlag, SeedFlag} {
		s := newSubscribedState(t)
		commit(t, s, fsm.EstablishRoutes{})

		late, other := &FirstRoutes{Flag: flag, Cluster: member{s, "n1"}}, &FirstRoutes{Cluster: member{s, "n2"}}
		wantAwaited(t, late, "")
		late.step(t.Context())
		wantAwaited(t, other, "")
	}
}

func TestUpgradedClusterWithDerivedRoutesDoesNotWait(t *testing.T) {
	s := fakecluster.New(fsm.New(fsm.Config{}))
	commit(t, s, fsm.Init{ClusterID: "c", Version: fsm.Version12})
	commit(t, s, subscription)
	upgraded := &FirstRoutes{Flag: RoutesFlag, Cluster: member{s, "n1"}}
	wantAwaited(t, upgraded, "")

	commit(t, s, fsm.RaiseVersion{Version: fsm.Version13})
	wantAwaited(t, upgraded, "")
}

func TestEmptyTableEndsTheWaitPermanently(t *testing.T) {
	empty := loadOf("newrt|start\nnewrt|end\n")
	for _, loads := range [][]fsm.Op{{empty}, {loadOf(tableTo("a")), empty}} {
		s := newSubscribedState(t)
		own, other := &FirstRoutes{Flag: RoutesFlag, Cluster: member{s, "n1"}}, &FirstRoutes{Cluster: member{s, "n2"}}
		own.step(t.Context())
		wantAwaited(t, other, "--routes-file of node n1")

		for _, op := range loads {
			commit(t, s, op)
		}
		wantAwaited(t, own, "")
		wantAwaited(t, other, "")
	}
}

func TestClusterWithOnlyMEIDsWaitsFromItsFirstDerivedRoute(t *testing.T) {
	s := newState(t)
	commit(t, s, fsm.SetMember{Member: fsm.Member{ID: "n1", Incarnation: 1, Supports: fsm.ProgramVersion}})
	commit(t, s, loadOf("meid_map|start\nmme_ar|a:1|gnb\nmeid_map|end|1\n"))
	f := &FirstRoutes{Flag: RoutesFlag, Cluster: member{s, "n1"}}
	f.step(t.Context())
	wantAwaited(t, f, "") // a map alone erases no route

	commit(t, s, subscription)
	f.step(t.Context())
	(&FirstRoutes{Flag: RoutesFlag, Cluster: member{s, "n2"}}).step(t.Context())
	wantAwaited(t, f, "--routes-file")
}

func TestWatchEndsOnlyWhenItsLastEntryIsCommitted(t *testing.T) {
	s := newSubscribedState(t)
	(&FirstRoutes{Flag: RoutesFlag, Cluster: member{s, "n1"}}).step(t.Context())
	restarted := &FirstRoutes{Cluster: member{s, "n1"}}

	s.Fail(errors.New("no quorum"))
	if restarted.step(t.Context()) {
		t.Error("the watch has ended without a quorum")
	}
	s.Fail(nil)
	s.Intercept(func(fsm.Op) error { return errors.New("leader lost") })
	if restarted.step(t.Context()) {
		t.Error("the watch has ended without its commit")
	}
	s.Intercept(nil)
	if !restarted.step(t.Context()) {
		t.Fatal("a node without a file keeps watching")
	}
	wantAwaited(t, &FirstRoutes{Cluster: member{s, "n2"}}, "")
}

func TestFileIsAnnouncedAsSoonAsTheClusterWorks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := newSubscribedState(t)
		s.Fail(errors.New("no cluster yet"))
		var running sync.WaitGroup
		running.Go(func() { (&FirstRoutes{Flag: RoutesFlag, Cluster: member{s, "n1"}}).Run(t.Context()) })
		virtual.Wait()

		s.Fail(nil)
		commit(t, s, fsm.Barrier{})
		virtual.Wait()
		wantAwaited(t, &FirstRoutes{Cluster: member{s, "n2"}}, "--routes-file of node n1")
		running.Wait()
	})
}
