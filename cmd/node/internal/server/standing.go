package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// stage is how far the process has come. It moves from starting to started and then to stopping, or else to aborted.
type stage = int32

const (
	stageStarting stage = iota
	stageStarted
	stageStopping
	stageAborted
)

// clusterCondition is the part of *cluster.Node that a node's standing depends on.
type clusterCondition interface {
	ID() string
	Identity() logstore.Identity
	View() *fsm.View
	Outside() bool
	FirstStart() (first, decided bool)
	Draining() bool
	Ready() error
	Impaired() error
	Outdated() error
	Read(ctx context.Context) (*fsm.View, error)
}

// nodeStanding implements standing.Source. It is the only place that decides in which condition the node is.
type nodeStanding struct {
	cluster     clusterCondition
	certificate *certs.Source // the one that peers see, or nil
	stage       atomic.Int32
	replica     bool         // of an IceStorm service
	forming     atomic.Bool  // see standing.Standing.Forming
	kept        atomic.Int64 // events that wait in keepEvents
	changed     wake.Broadcast
}

// Now implements standing.Source. Of several conditions, the one that permits least comes first.
func (n *nodeStanding) Now() standing.Standing {
	c, stage := n.cluster, n.stage.Load()
	state, lacksState := c.Identity().State, c.Outside()
	outdated := cmp.Or(n.certificate.Revoked(), c.Outdated())
	s := standing.Standing{Node: c.ID(), Cause: c.Impaired()}
	if lacksState && stage == stageStarting && n.forming.Load() {
		first, decided := c.FirstStart()
		findingOut := !decided && state == logstore.New
		s.Forming = first || findingOut
	}
	switch {
	case stage == stageAborted:
		s.Phase = standing.Aborted
	case state == logstore.Left, state == logstore.Removed:
		s.Phase, s.Cause = standing.Former, c.Ready()
	case lacksState && state == logstore.New:
		s.Phase, s.Cause = standing.Outside, c.Ready()
	case !lacksState && stage == stageStarting && state != logstore.Member && c.View().ClusterID == "":
		s.Phase = standing.Checking
	case lacksState, state != logstore.Member && stage != stageStarting:
		s.Phase, s.Cause = standing.Joining, nil
	case outdated != nil:
		s.Phase, s.Cause = standing.Outdated, outdated
	case stage == stageStarting && n.isLatecomer():
		s.Phase, s.Cause = standing.Joining, nil
	case stage == stageStarting:
		s.Phase = standing.Starting
	case stage == stageStopping:
		s.Phase = standing.Stopping
	case c.Draining():
		s.Phase = standing.Draining
	case c.View().ExpectedVoters > 0:
		s.Phase = standing.Bootstrapping
	case s.Cause != nil:
		s.Phase = standing.Impaired
	}
	return s
}

// isLatecomer reports whether this is a new replica whose clients should use the other replicas until it has started.
func (n *nodeStanding) isLatecomer() bool {
	first, decided := n.cluster.FirstStart()
	return n.replica && decided && !first
}

// Changed implements standing.Source.
func (n *nodeStanding) Changed() <-chan struct{} { return n.changed.Next() }

// catchUpTime limits CatchUp on a node that has started. NATS clients wait 2 s for the response to their credentials.
const catchUpTime = 1500 * time.Millisecond

// CatchUp implements standing.Source.
func (n *nodeStanding) CatchUp(ctx context.Context) error {
	if n.Now().Phase == standing.Starting {
		if err := standing.Await(ctx, n, standing.Event); err != nil {
			return err
		}
	}
	if err := cmp.Or(n.Now().Check(standing.Read), n.cluster.Impaired()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	_, err := n.cluster.Read(ctx)
	if err == nil || errors.As(err, new(*cluster.NoQuorum)) {
		return n.cluster.Impaired()
	}
	text := fmt.Sprintf("node %s has not caught up with its cluster; use another node, or see floe status", n.cluster.ID())
	return &api.Error{Kind: api.NotReady, Message: text}
}

// advance moves to the next stage, if the process is still at the one before.
func (n *nodeStanding) advance(from, to stage) {
	n.stage.CompareAndSwap(from, to)
	n.changed.Fire()
}

func (n *nodeStanding) stopping() bool { return n.stage.Load() >= stageStopping }

// awaitStart waits until the start is complete or aborted, or ctx is done, and returns the stage.
func (n *nodeStanding) awaitStart(ctx context.Context) stage {
	for {
		changed := n.Changed()
		if now := n.stage.Load(); now != stageStarting || !wake.On(ctx, changed) {
			return now
		}
	}
}

// formFor marks the node as a replica, and permits standing.Standing.Forming for at most d.
func (n *nodeStanding) formFor(d time.Duration) {
	n.replica = true
	n.forming.Store(true)
	time.AfterFunc(d, func() {
		n.forming.Store(false)
		n.changed.Fire()
	})
}

// checks returns one column of the table, for a component that takes a function.
func (n *nodeStanding) checks(r standing.Request) func() error {
	return func() error { return n.Now().Check(r) }
}

// refuses is like checks, for a component that needs no reason.
func (n *nodeStanding) refuses(r standing.Request) func() bool {
	return func() bool { return n.Now().Decide(r) == standing.Refuse }
}
