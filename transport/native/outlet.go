package native

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/topics"
	"floe/transport/delivery"
)

// maxTopics limits the number of topics that another node may request.
const maxTopics = topics.MaxTopics

// outlet is the sending end of a stream that another node opened.
type outlet struct {
	sender
	node  string
	stall stall
	ids   []topics.ID // sorted; guarded by Native.mu
	// serial orders the outlets. It is 0 until the first interest arrives, and guarded by Native.mu.
	serial   uint64
	closed   atomic.Bool
	reported bool // see abandonAtStop
	// patterns holds that node's subscriptions by subject. Only the stream's reader uses it.
	patterns map[pattern]*subscription
	// readers counts the readers among those, likewise.
	readers map[pattern]int64
	// membersLeft is set while messages may wait for queue group members that have left, likewise.
	membersLeft bool
}

// Serve serves a stream that another node opened: it reads that node's interest and sends the matching events. It
// returns when the stream closes.
func (n *Native) Serve(ctx context.Context, node string, s Stream) error {
	o := &outlet{sender: sender{stream: s, acks: make(chan ack, 1)}, node: node, patterns: map[pattern]*subscription{}}
	o.readers = map[pattern]int64{}
	o.stall.stream = s
	n.mu.Lock()
	n.abandonOutlets(node)
	n.watch(&o.stall, func() {
		if ctx.Err() != nil { // this node stops
			s.Abort()
		}
	})
	o.queue = n.newQueue(delivery.Owner{Kind: "node", Name: node}, &n.counts.between)
	o.queue.setLimits(delivery.Limits{}) // it serves all subscribers of that node, which applies the limits to each
	n.outlets[o] = struct{}{}
	n.retryNow(node)
	n.mu.Unlock()
	writing, cancel := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		o.write(writing)
		s.Abort() // wakes the reader
	})
	err := n.readInterests(ctx, o, s)
	n.dropOutlet(o)
	o.closed.Store(true)
	n.attempts.returnVia(func(via *outlet) bool { return via == o })
	cancel()
	writer.Wait()
	o.queue.close()
	return err
}

// readInterests applies the other node's topics and patterns until the stream closes.
func (n *Native) readInterests(ctx context.Context, o *outlet, s Stream) error {
	for {
		b, err := s.ReadFrame()
		if err != nil {
			return err
		}
		f, err := parseFrame(b)
		switch {
		case err != nil:
		case f.kind == framePatterns:
			err = n.applyPatterns(o, f.tail)
		case f.kind == framePauses:
			err = o.applyPauses(f.tail, n.budget.Now())
		case f.kind == frameInterest && len(f.ids) <= maxTopics:
			n.setTopics(o, f.ids)
			o.membersLeft = o.membersLeft && (o.hasWaiting() || o.queue.unsent() > 0)
			o.acknowledge(ack{seq: f.number, last: o.membersLeft && len(o.patterns)+len(f.ids) == 0})
		case f.kind == frameStarted:
			n.noteStart(ctx, o.node)
			n.settle(ctx, 1, o.node) // the first acknowledgement on a stream covers all of this node's interest
			return io.EOF
		default:
			err = fmt.Errorf("%w: type %q with %d topics from a subscriber's node", errFrame, f.kind, len(f.ids))
		}
		if err != nil {
			return err
		}
	}
}

func (n *Native) setTopics(o *outlet, ids []topics.ID) {
	if !slices.IsSorted(ids) { // the other node is faulty
		slices.Sort(ids)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.wants.setTopics(o, slices.Compact(ids))
	if o.serial == 0 {
		n.lastOutlet++
		o.serial = n.lastOutlet
		n.wants.setOutlets(n.outlets)
		n.notifyChanged()
	}
}

// endMembers makes s, which represents the other node's members of a queue group, refuse further messages.
func (o *outlet) endMembers(s *subscription) {
	o.queue.mu.Lock()
	defer o.queue.mu.Unlock()
	s.limit = 0
	o.membersLeft = true
}

// acknowledge makes the writer send a. It replaces an older acknowledgement that has not been sent yet.
func (o *outlet) acknowledge(a ack) {
	select {
	case <-o.acks:
	default:
	}
	o.acks <- a
	o.queue.wake.Notify()
}

func (n *Native) dropOutlet(o *outlet) {
	for p := range o.patterns {
		n.setPattern(o, p, 0)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.outlets, o)
	n.wants.setTopics(o, nil)
	n.wants.setOutlets(n.outlets)
	n.notifyChanged()
}

// Drain waits until the events queued for other nodes are sent or ctx is done, and returns how many are left. It is
// for a node that stops, and closes a stalled stream instead of waiting for it.
func (n *Native) Drain(ctx context.Context) int {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for {
		left := 0
		n.mu.Lock()
		for o := range n.outlets {
			o.abandonAtStop()
			left += o.queue.unsent()
		}
		for _, w := range n.waiters.list {
			if w.done == nil {
				left += w.item.event.Count()
			}
		}
		n.mu.Unlock()
		if left == 0 || ctx.Err() != nil {
			return left
		}
		<-ticker.C
	}
}
