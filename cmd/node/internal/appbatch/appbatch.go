// Package appbatch combines concurrent registrations and acknowledgements of RMR
// applications into few commands.
//
// Each such command makes every node copy the list of applications. Without
// batching, a node's work would grow with the square of their number, and with the
// number of nodes that report acknowledgements.
package appbatch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"floe/fsm"
)

const (
	// maxItems is the size from which a batch takes no further request.
	maxItems = 5000
	// pausePerApp spaces commands by several times what they cost to apply.
	pausePerApp = 20 * time.Microsecond
)

// Group is the cluster; *cluster.Node is one.
type Group interface {
	View() *fsm.View
	Changed() <-chan struct{}
	IsLeader() bool
	LeaderID() string
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	Call(ctx context.Context, node, method string, body []byte) ([]byte, error)
}

// Batcher proposes changes. It is safe for concurrent use.
type Batcher struct {
	group Group
	turn  chan struct{} // full while a caller commits a batch

	mu      sync.Mutex
	waiting []*request
}

type request struct {
	op     fsm.UpdateApps
	done   chan struct{} // closed once result and err are set
	result fsm.Result
	err    error
}

// New returns a Batcher. Register its Handle under [Method].
func New(g Group) *Batcher { return &Batcher{group: g, turn: make(chan struct{}, 1)} }

// Propose is the Group's Propose, with batching for the ops that allow it.
func (b *Batcher) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	var update fsm.UpdateApps
	switch o := op.(type) {
	case fsm.RegisterApp:
		update.Register = []fsm.RegisterApp{o}
	case fsm.AckApps:
		update.Acks = o.Acks
	case fsm.SetServing:
		if len(o.Out)+len(o.In) == 0 {
			update.Assign = o.Assign
		}
	}
	if size(update) > 0 && b.group.View().Version >= fsm.Version4 {
		if result, err := b.submit(ctx, update); !errors.Is(err, fsm.ErrApp) { // the refusal may concern another request
			return result, err
		}
	}
	return b.group.Propose(ctx, op, from)
}

func size(op fsm.UpdateApps) int { return len(op.Register) + len(op.Acks) + len(op.Assign) }

// submit queues a request. Whichever caller gets the turn commits for all that wait.
func (b *Batcher) submit(ctx context.Context, op fsm.UpdateApps) (fsm.Result, error) {
	r := &request{op: op, done: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, r)
	b.mu.Unlock()
	for {
		select {
		case <-r.done:
			return r.result, r.err
		case b.turn <- struct{}{}:
			b.flush(ctx, r)
			time.AfterFunc(time.Duration(len(b.group.View().Apps))*pausePerApp, func() { <-b.turn })
		case <-ctx.Done():
			b.withdraw(r)
			return fsm.Result{}, ctx.Err()
		}
	}
}

func (b *Batcher) withdraw(r *request) (queued bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.waiting, r)
	if i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
	}
	return i >= 0
}

// flush commits one batch. If ctx ends, all its requests fail, and the route manager repeats them.
func (b *Batcher) flush(ctx context.Context, own *request) {
	op, requests := b.take(own)
	if len(requests) == 0 {
		return
	}
	result, err := b.commit(ctx, op)
	for _, r := range requests {
		r.result, r.err = result, err
		close(r.done)
	}
}

// take removes the oldest requests from the queue and combines them. Without a leader
// it takes only own, so that the other callers can still withdraw theirs.
func (b *Batcher) take(own *request) (op fsm.UpdateApps, requests []*request) {
	if b.group.LeaderID() == "" {
		if b.withdraw(own) {
			requests = append(requests, own)
		}
		return own.op, requests
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.waiting {
		if size(op) >= maxItems {
			break
		}
		op.Register, op.Acks = append(op.Register, r.op.Register...), append(op.Acks, r.op.Acks...)
		op.Assign = append(op.Assign, r.op.Assign...)
		requests = append(requests, r)
	}
	b.waiting = slices.Delete(b.waiting, 0, len(requests))
	return op, requests
}
