package native

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"floe/topics"
	"floe/transport/delivery"
)

// maxTopics is the most topics another node may ask for.
const maxTopics = topics.MaxTopics

// outlet is the sending end of a stream that another node opened.
type outlet struct {
	sender
	node string
	ids  []topics.ID // guarded by Native.mu
	// patterns are the subscriptions by subject of that node; used by the stream's reader.
	patterns map[pattern]*subscription
}

// Serve serves a stream that another node opened: it takes that node's
// interests and sends the events. It returns when the stream ends.
func (n *Native) Serve(ctx context.Context, node string, s Stream) error {
	o := &outlet{sender: sender{stream: s, acks: make(chan uint64, 1)}, node: node, patterns: map[pattern]*subscription{}}
	n.mu.Lock()
	o.queue = n.newQueue(delivery.Owner{Kind: "node", Name: node}, &n.counts.between)
	n.outlets[o] = struct{}{}
	n.revive(node)
	n.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		o.write(ctx)
		s.Abort() // wakes the reader
	})
	err := n.takeInterests(ctx, o, s)
	n.dropOutlet(o)
	cancel()
	writer.Wait()
	o.queue.close()
	return err
}

// takeInterests reads what the other node wants, until the stream ends.
func (n *Native) takeInterests(ctx context.Context, o *outlet, s Stream) error {
	for {
		b, err := s.ReadFrame()
		if err != nil {
			return err
		}
		f, err := parseFrame(b)
		switch {
		case err != nil:
		case f.kind == framePatterns:
			err = n.takePatterns(o, f.tail)
		case f.kind == frameInterest && len(f.ids) <= maxTopics:
			n.setTopics(o, f.ids)
			o.acknowledge(f.number)
		case f.kind == frameStarted:
			n.settle(ctx, 1, o.node) // the first acknowledgement covers all interest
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
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Equal(o.ids, ids) {
		o.ids = ids
		n.compile()
	}
}

// acknowledge has the writer answer; an older answer that was not sent yet
// is replaced.
func (o *outlet) acknowledge(seq uint64) {
	select {
	case <-o.acks:
	default:
	}
	o.acks <- seq
	o.queue.signal()
}

func (n *Native) dropOutlet(o *outlet) {
	for p := range o.patterns {
		n.setPattern(o, p, 0)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.outlets, o)
	n.compile()
}

// Drain waits until the events for other nodes are sent, or ctx ends, and
// returns how many are left.
func (n *Native) Drain(ctx context.Context) int {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for {
		left := 0
		n.mu.Lock()
		for o := range n.outlets {
			left += o.queue.unsent()
		}
		n.mu.Unlock()
		if left == 0 || ctx.Err() != nil {
			return left
		}
		<-ticker.C
	}
}
