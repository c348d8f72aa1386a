package native

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
)

const (
	// reportAfter is how long the stream from a live node must be stalled or closed to count as a problem.
	reportAfter = 5 * time.Second
	// lossShown is how long [Native.Losses] lists a broken stream.
	lossShown = 10 * time.Minute
	// uptimeTimeout limits the request for the uptime of another node.
	uptimeTimeout = 5 * time.Second
	// maxUnnoticed exceeds the time for which the end of a stream can go unnoticed.
	maxUnnoticed = time.Minute
)

// stall tracks the silence of one end of an open stream. It is guarded by Native.mu, except for active.
type stall struct {
	stream Stream
	// active is set while the stream is stalled. It last changed at noticed. A stalled stream has received nothing since
	// silentSince.
	active               atomic.Bool
	noticed, silentSince time.Time
	// abandoned is the last time at which this node learned that the stream is not worth waiting for: this node stops, or
	// the other one has restarted, reconnected or left. That does not apply to a stream that has received anything since.
	abandoned time.Time
}

// set records the start of a silence, or its end if that time is zero.
func (s *stall) set(silentSince time.Time) {
	s.noticed, s.silentSince = time.Now(), silentSince
	s.active.Store(!silentSince.IsZero())
	s.closeIfAbandoned()
}

// abandon closes the stream as soon as it is stalled, unless it receives something first.
func (s *stall) abandon() {
	s.abandoned = time.Now()
	s.closeIfAbandoned()
}

func (s *stall) closeIfAbandoned() {
	if s.active.Load() && !s.silentSince.After(s.abandoned) {
		s.stream.Abort()
	}
}

// watch keeps s up to date, and calls changed with n.mu held after each change.
func (n *Native) watch(s *stall, changed func()) {
	if n.config.OnStall == nil {
		return
	}
	n.config.OnStall(s.stream, func(silentSince time.Time) {
		n.mu.Lock()
		defer n.mu.Unlock()
		s.set(silentSince)
		changed()
	})
}

// abandonOutlets abandons the streams that a node has opened so far. n.mu must be held.
func (n *Native) abandonOutlets(node string) {
	for o := range n.outlets {
		if o.node == node {
			o.stall.abandon()
		}
	}
}

// abandonAtStop abandons the stream of a node that stops, and reports the events that wait behind a stall. The other node
// sees only a restart. Native.mu must be held.
func (o *outlet) abandonAtStop() {
	if unsent := o.queue.unsent(); unsent > 0 && o.stall.active.Load() && !o.reported {
		o.reported = true
		o.queue.events.ReportDisconnect(unsent, "this node stopped while the connection to that one was silent", false)
	}
	o.stall.abandon()
}

// inletStalled makes settling ignore a node for as long as its stream is stalled. n.mu must be held.
func (n *Native) inletStalled(in *inlet) {
	in.failing = in.stall.active.Load()
	if !in.failing {
		n.log.Info("event stream from another node resumed", "node", in.node)
		return
	}
	n.log.Warn("event stream from another node stalled", "node", in.node)
	n.stopWaiting()
}

// isStalled reports whether the inlet has an established stream that is stalled. in may be nil. Native.mu must be held.
func (in *inlet) isStalled() bool { return in != nil && in.acked > 0 && in.stall.active.Load() }

// noteStart abandons the stream from a node that has just started. If that closes the stream, it waits for the end, and
// then has the next one opened at once.
func (n *Native) noteStart(ctx context.Context, node string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if in := n.inlets[node]; in != nil && in.stall != nil {
		in.stall.abandon()
	}
	for n.inlets[node].isStalled() && ctx.Err() == nil {
		resumed := n.resumed
		n.mu.Unlock()
		wake.On(ctx, resumed)
		n.mu.Lock()
	}
	n.retryNow(node)
}

// breach is the end of an established stream, for which it is not yet known whether the other node has restarted.
type breach struct {
	cause error
	// running is a time at which the process that served the stream was running. It is recent, so that the rates of the
	// two nodes' clocks do not matter.
	running time.Time
}

// loss is the latest broken stream from one node.
type loss struct {
	at    time.Time
	cause error
}

// noteBreach records that an established stream has ended while this node has subscribers. After a timeout, the other
// node may never return to report its uptime, so the loss is reported at once. n.mu must be held.
func (n *Native) noteBreach(in *inlet, cause error) {
	if errors.Is(cause, os.ErrDeadlineExceeded) {
		n.reportLoss(in.node, cause)
		return
	}
	in.breach = &breach{cause: cause, running: in.established}
	if time.Since(in.established) > maxUnnoticed {
		in.breach.running = time.Now().Add(-maxUnnoticed)
	}
}

// judgeBreach reports a loss unless the node, whose stream is open again, has restarted. A process that kept running
// has accepted events that no stream carried.
func (n *Native) judgeBreach(node string, b *breach) {
	if n.config.Uptime == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), uptimeTimeout)
	defer cancel()
	asked := time.Now()
	uptime, err := n.config.Uptime(ctx, node)
	if err == nil && asked.Add(-uptime).After(b.running) {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reportLoss(node, b.cause)
}

// reportLoss adds a node to Losses. n.mu must be held.
func (n *Native) reportLoss(node string, cause error) {
	n.losses[node] = loss{time.Now(), cause}
}

// Losses names the nodes whose events this node's subscribers may have missed in the last ten minutes, because a stream
// broke or timed out. A node that has restarted or left is not among them.
func (n *Native) Losses() (problems []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for node, l := range n.losses {
		if time.Since(l.at) >= lossShown {
			delete(n.losses, node)
			continue
		}
		problems = append(problems, fmt.Sprintf("the NATS and HTTP subscribers of node %s may have missed events that were published "+
			"on node %s while the connection between the two was broken, most recently at %s: %v; check that node and the network",
			n.config.Node, node, l.at.UTC().Format(time.RFC3339), l.cause))
	}
	slices.Sort(problems)
	return problems
}

// LostStream returns the text with which [Native.Problems] begins a problem about the events from a node.
func LostStream(node string) string {
	return "events published on node " + node + " do not reach the NATS and HTTP subscribers"
}

var errStalled = errors.New("the connection is silent, and the events wait on that node")

// Problems names the live nodes whose events do not reach this node's subscribers.
func (n *Native) Problems() (problems []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, in := range n.inlets {
		since, cause := in.trouble()
		if cause != nil && time.Since(since) >= reportAfter && n.config.Cluster.Alive(in.node) {
			problems = append(problems, fmt.Sprintf("%s of node %s: %v", LostStream(in.node), n.config.Node, cause))
		}
	}
	slices.Sort(problems)
	return problems
}

// trouble returns since when and why no events arrive, or a nil error. Native.mu must be held.
func (in *inlet) trouble() (since time.Time, cause error) {
	switch {
	case in.acked == 0:
		return in.lostSince, in.lost
	case in.isStalled():
		return in.stall.noticed, errStalled
	}
	return time.Time{}, nil
}
