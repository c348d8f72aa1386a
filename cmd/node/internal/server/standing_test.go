package server

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// runNode runs a node until stop is called or the test ends.
func runNode(t *testing.T, id, dir string, join ...string) (n nodesAPI, stop func()) {
	t.Helper()
	node, err := New(Config{
		DataDir: dir, Bind: floetest.NewIP(t), Listen: map[string]string{"peer": ":0"},
		ClusterConfig: ClusterConfig{ID: id, Timing: "lan", Join: join}, StopTimeout: 10 * time.Second, LogOutput: io.Discard,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if _, err := node.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return nodesAPI{node}, stop
}

func waitStanding(t *testing.T, n nodesAPI, want standing.Phase) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()
	for changed := n.standing.Changed(); n.standing.Now().Phase != want; changed = n.standing.Changed() {
		if !wake.On(ctx, changed) {
			t.Fatalf("no signal; the node is %v, want %v", n.standing.Now().Phase, want)
		}
	}
}

func TestStandingOfAMemberFollowsItsMembership(t *testing.T) {
	t.Parallel()
	first, stopFirst := runNode(t, "n1", t.TempDir())
	peer := first.Info().Listeners["peer"]
	second, _ := runNode(t, "n2", t.TempDir(), peer)
	succeeds := func(f func() error) { t.Helper(); floetest.Eventually(t, floetest.Patience, f) }
	succeeds(second.Ready)
	waitStanding(t, second, standing.Serving)

	succeeds(func() error { return first.Remove(t.Context(), "n2", false, "test") })
	waitStanding(t, second, standing.Former)
	if err := second.Join(t.Context(), []string{peer}, "", "test"); err != nil {
		t.Fatal(err)
	}
	waitStanding(t, second, standing.Serving)

	succeeds(func() error {
		if second.cluster.View().Voters() < 2 {
			return errors.New("n2 has no vote yet")
		}
		return nil
	})
	stopFirst()
	if err := second.standing.CatchUp(t.Context()); err != nil {
		t.Errorf("a node that hears of no leader withholds its refusals: %v", err)
	}
	waitStanding(t, second, standing.Serving)
}

func TestStandingOfANodeWithoutAState(t *testing.T) {
	t.Parallel()
	nobody := floetest.NewIP(t) + ":7400"
	waiting, _ := runNode(t, "n1", t.TempDir(), nobody)
	waitStanding(t, waiting, standing.Outside)

	dir := t.TempDir()
	accepted := logstore.Identity{
		ClusterID: "11111111-0000-0000-0000-000000000000", NodeID: "n2", Incarnation: "1", State: logstore.Joining,
	}
	if err := logstore.WriteIdentity(dir, accepted); err != nil {
		t.Fatal(err)
	}
	joining, _ := runNode(t, "n2", dir, nobody)
	waitStanding(t, joining, standing.Joining)
}

func TestEventsWaitForTheStart(t *testing.T) {
	node, err := New(Config{
		DataDir: t.TempDir(), Bind: "127.0.0.1", Listen: map[string]string{"peer": ":0"},
		ClusterConfig: ClusterConfig{Timing: "lan"}, LogOutput: io.Discard,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	ended, end := context.WithCancel(t.Context())
	end()
	err = eventsAPI{node}.Publish(ended, api.Publish{Subject: "a"})
	if e, ok := errors.AsType[*standing.Refusal](err); !ok || !strings.Contains(e.Error(), "still starting") {
		t.Errorf("Publish before the start: %v", err)
	}
	if err := node.standing.CatchUp(ended); err == nil {
		t.Error("a starting node has caught up")
	}
}
