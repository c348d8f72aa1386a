package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster/logstore"
	"floe/scripts/floetest"
	"floe/transport/http/api"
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

// waitStanding waits until the description of a node's standing has a prefix.
func waitStanding(t *testing.T, n nodesAPI, want string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		var words []string
		for _, is := range []struct {
			word string
			yes  bool
		}{{"starting", n.Starting()}, {"joining", n.Joining()}, {"member", n.inCluster()}, {"removed", n.Removed() != nil}, {"departed", n.hasDeparted()}} {
			if is.yes {
				words = append(words, is.word)
			}
		}
		if got := fmt.Sprint(words, " ", n.CatchUp(t.Context())); !strings.HasPrefix(got, want) {
			return errors.New(got + ", want " + want)
		}
		return nil
	})
}

func TestStandingOfAMemberFollowsItsMembership(t *testing.T) {
	t.Parallel()
	first, stopFirst := runNode(t, "n1", t.TempDir())
	peer := first.Info().Listeners["peer"]
	second, _ := runNode(t, "n2", t.TempDir(), peer)
	succeeds := func(f func() error) { t.Helper(); floetest.Eventually(t, floetest.Patience, f) }
	succeeds(second.Ready)
	waitStanding(t, second, "[member] <nil>")

	succeeds(func() error { return first.Remove(t.Context(), "n2", false, "test") })
	waitStanding(t, second, "[removed departed] <nil>")
	if err := second.Join(t.Context(), []string{peer}, "", "test"); err != nil {
		t.Fatal(err)
	}
	waitStanding(t, second, "[member] <nil>")

	succeeds(func() error {
		if second.cluster.View().Voters() < 2 {
			return errors.New("n2 has no vote yet")
		}
		return nil
	})
	stopFirst()
	waitStanding(t, second, "[member] no quorum: 1 of 2 voters")
}

func TestStandingOfANodeWithoutAState(t *testing.T) {
	t.Parallel()
	nobody := floetest.NewIP(t) + ":7400"
	waiting, _ := runNode(t, "n1", t.TempDir(), nobody)
	waitStanding(t, waiting, "[] <nil>")

	dir := t.TempDir()
	accepted := logstore.Identity{
		ClusterID: "11111111-0000-0000-0000-000000000000", NodeID: "n2", Incarnation: "1", State: logstore.Joining,
	}
	if err := logstore.WriteIdentity(dir, accepted); err != nil {
		t.Fatal(err)
	}
	joining, _ := runNode(t, "n2", dir, nobody)
	waitStanding(t, joining, "[joining] node n2 is still joining its cluster")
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
	if e, ok := errors.AsType[*api.Error](err); !ok || e.Kind != api.NotReady || !strings.Contains(e.Message, "still starting") {
		t.Errorf("Publish before the start: %v", err)
	}
	close(node.caughtUp)
	if n := (nodesAPI{node}); n.Starting() || n.AwaitStart(t.Context()) != nil {
		t.Error("the node is still starting after it has caught up")
	}
}
