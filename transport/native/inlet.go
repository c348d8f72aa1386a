package native

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

// inlet is the receiving end of the event stream from one other node. It exists while this node has subscribers.
type inlet struct {
	node    string
	cancel  context.CancelFunc
	acked   uint64      // sequence number of the last interest that the other node acknowledged
	failing bool        // the last attempt to reach the other node failed
	retry   wake.Signal // cuts the backoff short
	// unsentPatterns holds the pattern counts that changed since they were last sent. It is nil if no stream is open.
	unsentPatterns map[pattern]int
}

// Run keeps a stream open to every other node while there are subscribers. When ctx is done, it closes the streams and
// returns.
func (n *Native) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	pruned := time.Now()
	for {
		state := n.config.Group.Changed()
		n.mu.Lock()
		changed := n.changed
		n.reconcile(ctx, &wg)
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

// sources returns the nodes from which this node needs a stream. If it has subscribers, those are all other nodes,
// since any of them may have publishers. n.mu must be held.
func (n *Native) sources() []string {
	if len(n.local)+len(n.clients) == 0 {
		return nil
	}
	var ids []string
	for _, m := range n.config.Group.View().Members {
		if m.ID != n.config.Node {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// reconcile starts and stops inlets so that there is one for each source. n.mu must be held.
func (n *Native) reconcile(ctx context.Context, wg *sync.WaitGroup) {
	n.notifyDestroyed()
	needed := n.sources()
	for id, in := range n.inlets {
		if _, found := slices.BinarySearch(needed, id); !found {
			in.cancel()
			delete(n.inlets, id)
			n.notifyInletChanged()
		}
	}
	for _, id := range needed {
		if n.inlets[id] != nil {
			continue
		}
		in := &inlet{node: id, retry: wake.NewSignal()}
		var inletCtx context.Context
		inletCtx, in.cancel = context.WithCancel(ctx)
		n.inlets[id] = in
		wg.Go(func() { n.runInlet(inletCtx, in) })
	}
}

// pruneInterval is the minimum time between two calls of pruneTallies.
const pruneInterval = 10 * time.Second

func (n *Native) pruneTallies() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.clients {
		c.queue.forgetDestroyed(n.config.Group.View().Graph)
	}
}

// retryNow skips the backoff for an unreachable node that has just connected to this one. n.mu must be held.
func (n *Native) retryNow(node string) {
	if in := n.inlets[node]; in != nil && in.failing {
		in.failing = false
		in.retry.Notify()
	}
}

// notifyDestroyed notifies subscribers, once, of each of their topics that was destroyed. n.mu must be held.
func (n *Native) notifyDestroyed() {
	g := n.config.Group.View().Graph
	for s := range n.local {
		for id, name := range s.names {
			if g.ByID(id) == nil && !s.gone[id] {
				s.gone[id] = true
				s.queue.note(0, fmt.Sprintf("topic %q was destroyed", name))
			}
		}
	}
}

// runInlet opens the stream, and reopens it with backoff, until ctx is done.
func (n *Native) runInlet(ctx context.Context, in *inlet) {
	backoff := wake.Backoff{Min: minBackoff, Max: maxBackoff}
	for ctx.Err() == nil {
		began := time.Now()
		err := n.receive(ctx, in)
		if ctx.Err() != nil {
			return
		}
		n.streamLost(in, err)
		if time.Since(began) > maxBackoff {
			backoff.Reset()
		}
		wake.After(ctx, backoff.Next(), in.retry)
	}
}

// streamLost records that a stream failed. If it had been established, subscribers are notified of the gap.
func (n *Native) streamLost(in *inlet, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if in.acked > 0 {
		n.gap(fmt.Sprintf("the connection to node %s was lost: %v", in.node, err))
		n.log.Warn("event stream from another node lost", "node", in.node, "error", err)
	} else {
		n.log.Debug("no event stream from another node", "node", in.node, "error", err)
	}
	in.acked, in.failing, in.unsentPatterns = 0, true, nil
	n.notifyInletChanged()
}

// receive opens one stream and reads events until it closes.
func (n *Native) receive(ctx context.Context, in *inlet) error {
	opening, cancel := context.WithTimeout(ctx, openTimeout)
	s, err := n.config.Open(opening, in.node)
	cancel()
	if err != nil {
		return err
	}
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

// sendInterests sends this node's topics and patterns to the other node, initially and after each change.
func (n *Native) sendInterests(ctx context.Context, in *inlet, s Stream) {
	sentSeq := uint64(0)
	for {
		n.mu.Lock()
		ids, seq := n.wanted()
		changed, patterns := n.changed, in.unsentPatterns
		if patterns == nil {
			patterns = n.allPatterns()
		}
		in.unsentPatterns = map[pattern]int{}
		n.mu.Unlock()
		if seq != sentSeq {
			if writePatterns(s, patterns) != nil || s.WriteFrame(interestFrame(seq, ids)) != nil || s.Flush() != nil {
				return
			}
			sentSeq = seq
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

var errNothingToRepeat = errors.New("repeat frame without a preceding event")

// readEvents passes the events of a stream to the subscribers of this node.
func (n *Native) readEvents(in *inlet, s Stream) error {
	var last *delivery.Event
	r := router{native: n, burst: new(delivery.Burst), wait: true}
	defer r.burst.Flush()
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
				r.burst.Flush()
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
		n.pushLocal(n.wants.Load(), topics.ID(f.number), last)
		n.budget.Pace(last, nil)
	}
}

func (n *Native) noteAck(in *inlet, seq uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	in.acked, in.failing = seq, false
	n.notifyInletChanged()
}

// noteMissed reports the other node's drops to all subscribers, because it is unknown which of them were affected.
func (n *Native) noteMissed(count uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for s := range n.local {
		s.queue.note(count, "")
	}
}
