package routeload_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/needs"
	"floe/transport/routeload"
)

func newGroup() *fakecluster.Cluster {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	_, _ = g.Commit(fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion})
	return g
}

// beforeSecondPart calls f whenever the second part of a load is proposed. An error from f fails that proposal.
func beforeSecondPart(cluster *fakecluster.Cluster, f func() error) {
	cluster.Intercept(func(op fsm.Op) error {
		if s, ok := op.(fsm.StageRoutes); ok && s.Part == 1 {
			return f()
		}
		return nil
	})
}

func update(t *testing.T, text string) routing.Update {
	t.Helper()
	p := routing.Parse(text, routing.Options{})
	if err := p.Err(); err != nil {
		t.Fatal(err)
	}
	return p.Update
}

func table(entries int) string {
	var b strings.Builder
	b.WriteString("newrt|start\n")
	for i := range entries {
		fmt.Fprintf(&b, "mse|%d|-1|10.0.0.%d:4560\n", 1000+i, i%250)
	}
	fmt.Fprintf(&b, "newrt|end|%d\n", entries)
	return b.String()
}

// assign gives the MEID g1 to owner, as a concurrent client would.
func assign(cluster *fakecluster.Cluster, owner string) error {
	record := fsm.RouteRecord{Verb: routing.Assign, Owner: owner, MEIDs: []string{"g1"}}
	_, err := cluster.Commit(fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.MapUpdate, Records: []fsm.RouteRecord{record}}}})
	return err
}

func TestLoadAppliesSmallAndLargeTables(t *testing.T) {
	needs.Time(t)
	g := newGroup()
	l := routeload.New(g)
	for _, entries := range []int{3, 30_000} {
		r, err := l.Load(t.Context(), update(t, table(entries)), fsm.Condition{}, "")
		if err != nil || r.Routes != entries || g.View().Routes.Loaded.Table.Len() != entries {
			t.Errorf("%d entries: %+v, %v", entries, r, err)
		}
	}
	if n := len(g.Proposals()); n < 4 {
		t.Errorf("%d commands, want the large table in several parts", n)
	}
	_, err := l.Load(t.Context(), update(t, table(30_000)), fsm.AtVersion(1), "")
	if !errors.Is(err, fsm.ErrRoutesChanged) {
		t.Errorf("load at another version: error = %v, want ErrRoutesChanged", err)
	}
}

func TestLargeLoadRestartsAfterConcurrentChange(t *testing.T) {
	g := newGroup()
	beforeSecondPart(g, sync.OnceValue(func() error { return assign(g, "e1:1") }))
	r, err := routeload.New(g).Load(t.Context(), update(t, tooLargeTable()), fsm.Condition{}, "")
	if err != nil || r.Routes != tooManyForOneCommand || r.MEIDs != 1 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestLargeLoadSucceedsWhileMEIDsKeepMovingUnlessItHasACondition(t *testing.T) {
	g := fakecluster.New(fsm.New(fsm.Config{}))
	if _, err := g.Commit(fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion}); err != nil {
		t.Fatal(err)
	}
	moves := 0
	beforeSecondPart(g, func() error {
		moves++
		return assign(g, fmt.Sprintf("e%d:1", moves))
	})
	u := update(t, table(100_000))

	_, err := routeload.New(g).Load(t.Context(), u, fsm.AtVersion(0), "")
	if !errors.Is(err, fsm.ErrRoutesChanged) {
		t.Errorf("with a condition: error = %v, want ErrRoutesChanged", err)
	}

	r, err := routeload.New(g).Load(t.Context(), u, fsm.Condition{}, "")
	owner, _ := g.View().Routes.Loaded.MEIDs.Owner("g1")
	if err != nil || r.Routes != 100_000 || owner != "e2:1" {
		t.Errorf("got %+v, the owner %q and the error %v", r, owner, err)
	}
}

// tooManyForOneCommand is a number of routes that take over 1 MiB if they cannot be compressed.
const tooManyForOneCommand = 40_000

// tooLargeTable returns that many routes, to hosts with random names.
func tooLargeTable() string {
	var b strings.Builder
	b.WriteString("newrt|start\n")
	for i := range tooManyForOneCommand {
		fmt.Fprintf(&b, "mse|100|%d|%s:1\n", i, strings.ToLower(rand.Text()))
	}
	b.WriteString("newrt|end\n")
	return b.String()
}

func TestInterruptedLoadIsStagedAgainIfItIsTooLargeForOneCommand(t *testing.T) {
	g := newGroup()
	attempts := 0
	down := errors.New("no quorum")
	beforeSecondPart(g, func() error {
		attempts++
		if attempts > 1 {
			return down // the rest of the load would only take time
		}
		return assign(g, "e1:1")
	})

	_, err := routeload.New(g).Load(t.Context(), update(t, tooLargeTable()), fsm.Condition{}, "")
	if !errors.Is(err, down) {
		t.Errorf("error = %v after %d attempts to stage, want that of the second", err, attempts)
	}
}

func TestAbandonedLargeLoadChangesNothing(t *testing.T) {
	needs.Time(t)
	g := newGroup()
	n := 0
	beforeSecondPart(g, func() error { // a concurrent change invalidates every attempt
		n++
		return assign(g, fmt.Sprintf("e%d:1", n))
	})
	_, err := routeload.New(g).Load(t.Context(), update(t, tooLargeTable()), fsm.Condition{}, "")
	if !errors.Is(err, fsm.ErrNoLoad) || !strings.Contains(err.Error(), "pause them") || n != 5 || g.View().Routes.Loaded.Table.Len() != 0 {
		t.Errorf("after %d tries: %v", n, err)
	}

	down := errors.New("no quorum")
	beforeSecondPart(g, func() error { return down })
	var notMade *routeload.NotMade
	_, err = routeload.New(g).Load(t.Context(), update(t, table(30_000)), fsm.Condition{}, "")
	if !errors.As(err, &notMade) || !errors.Is(err, down) || g.View().Routes.Loaded.Table.Len() != 0 {
		t.Errorf("load without quorum: error = %v, want NotMade", err)
	}
}

func mustLoad(t *testing.T, cluster *fakecluster.Cluster, text string) fsm.Result {
	t.Helper()
	r, err := routeload.New(cluster).Load(t.Context(), update(t, text), fsm.Condition{}, "")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestUnchangedLoadAppendsOneEmptyCommand(t *testing.T) {
	for _, entries := range []int{100, 5000} {
		g := newGroup()
		first := mustLoad(t, g, table(entries))
		before := len(g.Proposals())
		again := mustLoad(t, g, table(entries))
		if again.Count != 0 || again.Version != first.Version || again.Routes != entries {
			t.Errorf("result %+v after %+v", again, first)
		}
		sent := g.Proposals()[before:]
		if op, ok := sent[0].Op.(fsm.ChangeRoutes); !ok || len(op.Blocks) > 0 || len(sent) > 1 {
			t.Errorf("%d routes were sent again, in %d commands", entries, len(sent))
		}
		if r := mustLoad(t, g, strings.Replace(table(entries), ":4560", ":4561", 1)); r.Count != 1 {
			t.Errorf("one changed route: %+v", r)
		}
	}
}

func TestUnchangedLoadIsAppliedAfterConcurrentChange(t *testing.T) {
	g := newGroup()
	mustLoad(t, g, table(100))
	g.Intercept(func(fsm.Op) error {
		g.Intercept(nil)
		mustLoad(t, g, table(3))
		return nil
	})
	if r := mustLoad(t, g, table(100)); r.Routes != 100 || r.Count != 97 {
		t.Errorf("%+v", r)
	}
}
