package server

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/standing"
)

// newReplica is the condition of a node that started without a state.
type newReplica struct {
	stateless
	first, decided, joined atomic.Bool
}

func (r *newReplica) FirstStart() (first, decided bool) { return r.first.Load(), r.decided.Load() }
func (r *newReplica) Outside() bool                     { return !r.joined.Load() }
func (r *newReplica) Draining() bool                    { return false }
func (r *newReplica) View() *fsm.View                   { return new(fsm.View) }

func formingReplica(state logstore.Phase) (*nodeStanding, *newReplica) {
	r := &newReplica{stateless: stateless{state: state}}
	n := &nodeStanding{cluster: r}
	n.formFor(IceQuorumWait)
	return n, r
}

func TestNewReplicaAcceptsIceConnectionsOnlyOnceItKnowsOfAFirstStart(t *testing.T) {
	for first, problem := range map[bool]string{true: "wait at this replica", false: "refuses clients"} {
		virtual.Test(t, func(t *testing.T) {
			n, r := formingReplica(logstore.New)
			began := time.Now()
			time.AfterFunc(time.Second, func() {
				r.first.Store(first)
				r.decided.Store(true)
				n.changed.Fire()
			})
			l := &admitting{standing: n, kind: standing.Connection, firstStart: func() bool { return true }}
			if got := l.admits(); got != first || time.Since(began) != time.Second {
				t.Errorf("first start %t: admitted %t after %v", first, got, time.Since(began))
			}
			if got := fmt.Sprint(n.problems()); !strings.Contains(got, problem) {
				t.Errorf("first start %t: problems %s", first, got)
			}
		})
	}
}

func TestHeldRequestsWaitNoLongerThanTheFirstStart(t *testing.T) {
	for name, test := range map[string]struct {
		event  func(*nodeStanding, *newReplica)
		served bool
		after  time.Duration
	}{
		"started":       {func(n *nodeStanding, _ *newReplica) { n.stage.Store(stageStarted) }, true, time.Second},
		"aborted":       {func(n *nodeStanding, _ *newReplica) { n.stage.Store(stageAborted) }, false, time.Second},
		"cluster found": {func(_ *nodeStanding, r *newReplica) { r.decided.Store(true) }, false, time.Second},
		"nothing":       {func(*nodeStanding, *newReplica) {}, false, IceQuorumWait},
	} {
		virtual.Test(t, func(t *testing.T) {
			n, r := formingReplica(logstore.New)
			began := time.Now()
			time.AfterFunc(time.Second, func() {
				test.event(n, r)
				n.changed.Fire()
			})
			if got := n.holdRequests(t.Context()); got != test.served || time.Since(began) != test.after {
				t.Errorf("%s: served %t after %v", name, got, time.Since(began))
			}
		})
	}
}

func TestReplicaThatJoinsARunningClusterRefusesConnectionsUntilItServes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		want := func(n *nodeStanding, when string, want standing.Decision) {
			if got := n.Now().Decide(standing.Connection); got != want {
				t.Errorf("%s: %v, want %v", when, got, want)
			}
		}
		n, _ := formingReplica(logstore.Joining)
		want(n, "restarted while joining", standing.Refuse)
		n, r := formingReplica(logstore.Member)
		r.joined.Store(true)
		want(n, "restarted as a member", standing.Wait)
		r.decided.Store(true)
		want(n, "joined", standing.Refuse)
		n.advance(stageStarting, stageStarted)
		want(n, "started", standing.Serve)
	})
}

func TestDroppedHeldEventsAreAProblemForTenMinutes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var d heldDrops
		d.add(3)
		d.add(4)
		if got := fmt.Sprint(d.problems()); !strings.Contains(got, "dropped 7 oneway events") {
			t.Error(got)
		}
		time.Sleep(10 * time.Minute)
		if got := d.problems(); got != nil {
			t.Error(got)
		}
	})
}

func TestKeptEventsAreReportedUntilTheNodeStartsOrStops(t *testing.T) {
	for end, want := range map[stage]bool{stageStarted: true, stageAborted: false} {
		virtual.Test(t, func(t *testing.T) {
			n, _ := formingReplica(logstore.New)
			reported := func() bool { return strings.Contains(fmt.Sprint(n.problems()), "keeps 3 oneway events") }
			delivered := make(chan bool, 1)
			go func() { delivered <- n.keepEvents(t.Context(), 3) }()
			time.Sleep(time.Hour)
			if !reported() {
				t.Errorf("problems while the events wait: %q", n.problems())
			}
			n.advance(stageStarting, end)
			if got := <-delivered; got != want || reported() {
				t.Errorf("stage %d: delivered %t, problems %q", end, got, n.problems())
			}
		})
	}
}
