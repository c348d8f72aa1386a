package server

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/scripts/floetest"
	"floe/scripts/floetest/virtual"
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
	if got := strings.Join(second.Status(t.Context()).Problems, "; "); strings.Contains(got, "does not report") {
		t.Errorf("a former member blames its peers: %s", got)
	}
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

// stateless is the condition of a node that has no state.
type stateless struct {
	clusterCondition
	state logstore.Phase
}

func (stateless) ID() string                    { return "n1" }
func (stateless) FirstStart() (bool, bool)      { return true, true }
func (stateless) Outside() bool                 { return true }
func (stateless) Ready() error                  { return errors.New("in no cluster") }
func (stateless) Impaired() error               { return nil }
func (stateless) Outdated() error               { return nil }
func (s stateless) Identity() logstore.Identity { return logstore.Identity{State: s.state} }

func TestConnectionWaitsForAFormingClusterUntilItsLimitOrAStop(t *testing.T) {
	for _, stopAfter := range []time.Duration{time.Second, time.Hour} {
		virtual.Test(t, func(t *testing.T) {
			n, began := &nodeStanding{cluster: stateless{state: logstore.New}}, time.Now()
			n.formFor(time.Minute)
			time.AfterFunc(stopAfter, func() { n.advance(stageStarting, stageAborted) })
			if n.stopping() || n.refuses(standing.Connection)() {
				t.Error("the node does not wait")
			}
			admitted := (&admitting{standing: n, kind: standing.Connection}).admits()
			if waited := time.Since(began); admitted || waited != min(stopAfter, time.Minute) || n.stopping() != (waited == stopAfter) {
				t.Errorf("admitted: %v, after %v", admitted, waited)
			}
		})
	}
}

func TestNodeThatHasLeftIsAFormerMember(t *testing.T) {
	if got := (&nodeStanding{cluster: stateless{state: logstore.Left}}).Now().Phase; got != standing.Former {
		t.Errorf("it is %v", got)
	}
}

// outdatedMember is the condition of a member that knows it has missed a withdrawal of access.
type outdatedMember struct{ stateless }

func (outdatedMember) Outside() bool   { return false }
func (outdatedMember) Outdated() error { return errors.New("missed a withdrawal") }

func TestOutdatedNodeRefusesRequestsAtEveryStage(t *testing.T) {
	for _, at := range []stage{stageStarting, stageStarted, stageStopping} {
		n := &nodeStanding{cluster: outdatedMember{stateless{state: logstore.Member}}}
		n.stage.Store(at)
		if got := n.Now().Phase; got != standing.Outdated || !n.refuses(standing.Connection)() {
			t.Errorf("stage %d: the node is %v, and refuses connections: %t", at, got, n.refuses(standing.Connection)())
		}
	}
}

// numberedPackets yields datagrams of one byte: 1, 2 and so on.
type numberedPackets struct {
	net.PacketConn
	last byte
}

func (p *numberedPackets) ReadFrom(b []byte) (int, net.Addr, error) {
	p.last++
	return copy(b, []byte{p.last}), nil, nil
}

func TestRefusedDatagramsAreSkipped(t *testing.T) {
	socket, b := new(numberedPackets), make([]byte, 1)
	if _, _, err := (admittingPackets{socket, func() bool { return socket.last < 3 }}).ReadFrom(b); err != nil || b[0] != 3 {
		t.Errorf("got datagram %d, %v; want the third", b[0], err)
	}
}
