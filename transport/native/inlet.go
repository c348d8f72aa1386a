package native

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/topics"
	"floe/transport/delivery"
)

// Attempts to open a stream back off from minBackoff to maxBackoff.
const (
	minBackoff  = 100 * time.Millisecond
	maxBackoff  = 2 * time.Second
	openTimeout = 2 * time.Second
)

// inlet is the receiving end of the event stream from one other node. It exists while this node has subscribers,
// and afterwards until the other node has responded, so that the next subscriber does not wait for an unresponsive one.
type inlet struct {
	node    string
	cancel  context.CancelFunc // nil until Run has started the inlet
	acked   uint64             // sequence number of the last interest that the other node acknowledged
	failing bool               // the last attempt to reach the other node failed
	retry   wake.Signal        // cuts the backoff short
	// unsentPatterns holds the pattern counts that changed since they were last sent. It is nil if no stream is open.
	unsentPatterns map[pattern]int
	// unsentPauses holds the pauses, in microseconds, that the other node has yet to be asked for.
	unsentPauses map[pattern]int
	paused       wake.Signal
	// lost is why the stream last failed. It has been failing since lostSince, although the node was alive.
	lost      error
	lostSince time.Time

	stall       *stall    // of the latest stream; nil before the first
	established time.Time // when the latest stream was first acknowledged
	breach      *breach   // nil unless a stream has ended and the next is not yet established
	judging     sync.WaitGroup

	// former is set once the other node is no longer a member. The open stream is then its last; see departure.go.
	former bool
}

// Run keeps a stream open to every other node while there are subscribers. When ctx is done, it closes the streams and
// returns.
func (n *Native) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	pruned := time.Now()
	for {
		state := n.config.Cluster.Changed()
		n.mu.Lock()
		n.reconcile(ctx, &wg)
		changed := n.changed
		n.mu.Unlock()
		select {
		case <-state:
			if time.Since(pruned) > pruneInterval {
				pruned = time.Now()
				n.pruneTallies()
			}
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// needsInlets reports whether this node has subscribers, or shares queue groups with other nodes. n.mu must be held.
func (n *Native) needsInlets() bool {
	return len(n.local)+len(n.clients) > 0 || n.awaitsAnswers || n.servesWorkers.Load()
}

// addInlets adds an inlet for each other node if this one has subscribers, since any of them may have publishers. Run
// starts the new inlets. n.mu must be held.
func (n *Native) addInlets() {
	if !n.needsInlets() {
		return
	}
	for _, m := range n.config.Cluster.View().Members {
		if m.ID == n.config.Node || n.inlets[m.ID] != nil {
			continue
		}
		in := &inlet{node: m.ID, retry: wake.NewSignal(), paused: wake.NewSignal()}
		in.failing = !n.config.Cluster.Alive(m.ID)
		n.inlets[m.ID] = in
		n.notifyChanged()
	}
}

// reconcile starts the inlets that are needed and stops the others. n.mu must be held.
func (n *Native) reconcile(ctx context.Context, wg *sync.WaitGroup) {
	n.notifyDestroyed()

	v := n.config.Cluster.View()
	n.followCluster(v)
	n.followMembers(v)
	n.addInlets()

	for _, in := range n.inlets {
		switch {
		case !n.needsInlets() && in.acked >= n.seq:
			n.stopInlet(in)
		case in.cancel == nil:
			var inletCtx context.Context
			inletCtx, in.cancel = context.WithCancel(ctx)
			wg.Go(func() { n.runInlet(inletCtx, in) })
		}
	}
}

// stopInlet closes an inlet's stream, and removes the inlet unless it has been replaced. n.mu must be held.
func (n *Native) stopInlet(in *inlet) {
	if in.cancel != nil {
		in.cancel()
	}
	if n.inlets[in.node] == in {
		delete(n.inlets, in.node)
	}
	n.stopWaiting()
}

// pruneInterval is the minimum time between two calls of pruneTallies.
const pruneInterval = 10 * time.Second

func (n *Native) pruneTallies() {
	n.mu.Lock()
	defer n.mu.Unlock()
	g := n.config.Cluster.View().Graph
	for c := range n.clients {
		c.queue.forgetDestroyed(g)
	}
	for id := range n.closed {
		if id != 0 && g.ByID(id) == nil {
			delete(n.closed, id)
		}
	}
}

// retryNow skips the backoff for an unreachable node that has just connected to this one. n.mu must be held.
func (n *Native) retryNow(node string) {
	if in := n.inlets[node]; in != nil && in.failing && !in.isStalled() {
		in.failing = false
		in.retry.Notify()
	}
}

// notifyDestroyed notifies subscribers, once, of each of their topics that was destroyed. n.mu must be held.
func (n *Native) notifyDestroyed() {
	g := n.config.Cluster.View().Graph
	if g == n.checked {
		return
	}

	n.checked = g
	for s := range n.local {
		s.notifyDestroyed(g)
	}
}

// runInlet opens the stream, and reopens it until ctx is done: at once if it had lasted, and otherwise with backoff.
func (n *Native) runInlet(ctx context.Context, in *inlet) {
	defer in.judging.Wait()
	backoff := wake.Backoff{Min: minBackoff, Max: maxBackoff}
	for ctx.Err() == nil {
		began := time.Now()
		err := n.receive(ctx, in)
		if ctx.Err() != nil {
			return
		}
		n.streamLost(in, err)
		n.attempts.returnVia(func(via *outlet) bool { return via.node == in.node })
		if time.Since(began) > maxBackoff {
			backoff.Reset()
			continue // events are lost until the next stream is open
		}
		wake.After(ctx, backoff.Next(), in.retry)
	}
}

// streamLost records that a stream failed. If it had been established, subscribers are notified of the gap. The end of
// a former member's stream is expected, and stops the inlet.
func (n *Native) streamLost(in *inlet, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if in.former {
		n.stopInlet(in)
		return
	}

	if in.acked > 0 && n.mayMissEvents() {
		n.noteBreach(in, err)
	}
	if in.acked > 0 {
		n.noteLoss(0, fmt.Sprintf("the connection to node %s was lost: %v", in.node, err))
		n.log.Warn("event stream from another node lost", "node", in.node, "error", err)
	} else {
		n.log.Debug("no event stream from another node", "node", in.node, "error", err)
	}
	if since, trouble := in.trouble(); trouble != nil {
		in.lostSince = since
	} else {
		in.lostSince = time.Now()
	}
	in.lost = err
	if !n.config.Cluster.Alive(in.node) {
		in.lost = nil
	}
	in.acked, in.failing, in.unsentPatterns, in.unsentPauses = 0, true, nil, nil
	n.stopWaiting()
}

// receive opens one stream and reads events until it closes.
func (n *Native) receive(ctx context.Context, in *inlet) error {
	opening, cancel := context.WithTimeout(ctx, openTimeout)
	s, err := n.config.Open(opening, in.node)
	cancel()
	if err != nil {
		return err
	}
	n.mu.Lock()
	in.stall = &stall{stream: s}
	n.watch(in.stall, func() { n.inletStalled(in) })
	n.mu.Unlock()
	ctx, cancel = context.WithCancel(ctx)
	defer context.AfterFunc(ctx, s.Abort)()
	var writer sync.WaitGroup
	writer.Go(func() {
		n.sendInterests(ctx, in, s)
		s.Abort() // wakes the reader
	})
	err = n.readEvents(in, s)
	cancel()
	writer.Wait()
	s.Abort()
	return err
}

// sendInterests sends this node's topics and patterns to the other node, initially and after each change. It
// also sends the requests for pauses.
func (n *Native) sendInterests(ctx context.Context, in *inlet, s Stream) {
	var sentSeq uint64
	var interest []byte
	for {
		n.mu.Lock()
		seq := n.seq
		if seq != sentSeq {
			interest = appendInterest(interest[:0], seq, n.wants.local)
		}
		changed, patterns, pauses := n.changed, in.unsentPatterns, in.unsentPauses
		if patterns == nil {
			patterns = n.allPatterns()
		}
		in.unsentPatterns, in.unsentPauses = map[pattern]int{}, nil
		n.mu.Unlock()
		if seq != sentSeq {
			if writePatterns(s, framePatterns, patterns) != nil || s.WriteFrame(interest) != nil ||
				s.Flush() != nil {
				return
			}
			sentSeq = seq
		}
		if len(pauses) > 0 && (writePatterns(s, framePauses, pauses) != nil || s.Flush() != nil) {
			return
		}
		select {
		case <-changed:
		case <-in.paused:
		case <-ctx.Done():
			return
		}
	}
}

var errNothingToRepeat = errors.New("repeat frame without a preceding event")

// readEvents passes the events of a stream to the subscribers of this node.
func (n *Native) readEvents(in *inlet, s Stream) error {
	var last *delivery.Event
	r := router{native: n, burst: new(delivery.Burst), wait: true, inlet: in}
	flush := func() {
		r.burst.Flush()
		r.sealParcels()
	}
	defer flush()
	for {
		b, err := s.ReadFrame()
		if err != nil {
			return err
		}
		f, err := parseFrame(b)
		if err != nil {
			return err
		}
		switch f.kind {
		case frameAck:
			n.noteAck(in, f.number)
			continue
		case frameMissed:
			n.noteMissed(f.number)
			continue
		case frameBundle, frameLastBundle:
			if err := r.receive(topics.ID(f.number), f.tail); err != nil {
				return err
			}
			if f.kind == frameLastBundle {
				flush()
			}
			continue
		case frameEvent:
			if last, err = n.config.Hub.NewEvent(f.tail); err != nil {
				return err
			}
		case frameRepeat:
			if last == nil {
				return errNothingToRepeat
			}
		default:
			return fmt.Errorf("%w: type %q from a publisher's node", errFrame, f.kind)
		}
		n.pushLocal(n.wants.of(topics.ID(f.number)&^linkedBit), topics.ID(f.number), last)
		n.budget.Pace(last, nil)
	}
}

func (n *Native) noteAck(in *inlet, seq uint64) {
	n.mu.Lock()
	if in.acked == 0 {
		in.established = time.Now()
		n.waitingSenders.retryAll() // the workers of that node can answer now
	}
	if b := in.breach; b != nil {
		in.breach = nil
		in.judging.Go(func() { n.judgeBreach(in.node, b) })
	}
	in.acked, in.failing = seq, false
	queued := n.resumeWaiters()
	if !n.needsInlets() {
		n.notifyChanged() // Run may now stop the inlet
	}
	n.mu.Unlock()
	for _, bundle := range queued {
		n.budget.Pace(bundle, nil)
		bundle.Release()
	}
}

// noteMissed reports the other node's drops to all subscribers, because it is unknown which of them were affected.
func (n *Native) noteMissed(count uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.noteLoss(count, "")
}
