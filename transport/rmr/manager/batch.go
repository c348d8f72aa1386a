package manager

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

const (
	// maxBatch is the size at which a batch is full.
	maxBatch = 5000
	// pausePerApp, multiplied by the number of apps, is the pause between two commands. The pause is several times as
	// long as it takes to apply a command.
	pausePerApp = 20 * time.Microsecond
	// fewNodes is the largest cluster in which each node proposes its own batches.
	fewNodes = 7
	// forwardTimeout limits one attempt to forward a batch to the leader. forwardPause is the delay between attempts.
	forwardTimeout = 3 * time.Second
	forwardPause   = 200 * time.Millisecond
)

var errBatchRefused = errors.New("the state machine refused the batch")

type batcher struct {
	cluster Cluster
	turn    chan struct{} // semaphore for committing a batch

	mu      sync.Mutex
	waiting []*batchRequest
}

type batchRequest struct {
	op     fsm.UpdateApps
	done   chan struct{} // closed once result and err are set
	result fsm.Result
	err    error
}

// BatchProposals returns a replacement for cluster.Propose that combines concurrent registrations, acknowledgements and moves
// of apps into few commands. It also registers the handler for batches from other nodes, so call it once on every node.
//
// Each such command makes every node copy the list of apps. Without batching, a node's work would grow with the square
// of the number of apps, and with the number of nodes that report acknowledgements.
func BatchProposals(cluster Cluster) func(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	b := &batcher{cluster: cluster, turn: make(chan struct{}, 1)}
	cluster.Handle(batchMethod, b.handle)
	return b.propose
}

func (b *batcher) propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	var update fsm.UpdateApps
	switch o := op.(type) {
	case fsm.UpdateApps:
		update = o
	case fsm.RegisterApp:
		update.Register = []fsm.RegisterApp{o}
	case fsm.AckApps:
		update.Acks = o.Acks
	case fsm.SetServing:
		if len(o.Out)+len(o.In) == 0 {
			update.Assign = o.Assign
		}
	}
	if batchSize(update) > 0 {
		result, err := b.submit(ctx, update)
		if !errors.Is(err, fsm.ErrApp) { // a refusal may concern another request in the batch
			return result, err
		}
	}
	return b.cluster.Propose(ctx, op, from)
}

func batchSize(op fsm.UpdateApps) int { return len(op.Register) + len(op.Acks) + len(op.Assign) }

// submit queues a request. The caller that acquires the semaphore commits all queued requests.
func (b *batcher) submit(ctx context.Context, op fsm.UpdateApps) (fsm.Result, error) {
	r := &batchRequest{op: op, done: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, r)
	b.mu.Unlock()
	for {
		select {
		case <-r.done:
			return r.result, r.err
		case b.turn <- struct{}{}:
			b.flush(ctx, r)
			time.AfterFunc(time.Duration(len(b.cluster.View().Apps))*pausePerApp, func() { <-b.turn })
		case <-ctx.Done():
			b.withdraw(r)
			return fsm.Result{}, ctx.Err()
		}
	}
}

func (b *batcher) withdraw(r *batchRequest) (queued bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	i := slices.Index(b.waiting, r)
	if i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
	}
	return i >= 0
}

// flush commits one batch. If ctx is done, all requests in the batch fail, and the route manager retries them.
func (b *batcher) flush(ctx context.Context, own *batchRequest) {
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

// take removes the oldest requests from the queue and combines them. Without a leader it takes only the caller's own
// request, so that the other callers can still withdraw their requests.
func (b *batcher) take(own *batchRequest) (op fsm.UpdateApps, requests []*batchRequest) {
	if b.cluster.LeaderID() == "" {
		queued := b.withdraw(own)
		if queued {
			requests = append(requests, own)
		}
		return own.op, requests
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.waiting {
		if batchSize(op) >= maxBatch {
			break
		}
		op.Register, op.Acks = append(op.Register, r.op.Register...), append(op.Acks, r.op.Acks...)
		op.Assign = append(op.Assign, r.op.Assign...)
		requests = append(requests, r)
	}
	b.waiting = slices.Delete(b.waiting, 0, len(requests))
	return op, requests
}

// commit commits a batch. In a large cluster a follower forwards the batch to the leader's batcher. It keeps retrying
// while the leader is busy or being elected, because a separate command from every node would add to the overload. A
// retry may commit a batch twice, which can happen to any request that the route manager repeats.
func (b *batcher) commit(ctx context.Context, op fsm.UpdateApps) (fsm.Result, error) {
	for len(b.cluster.View().Servers) > fewNodes && !b.cluster.IsLeader() {
		if leader := b.cluster.LeaderID(); leader != "" {
			result, err := b.forward(ctx, leader, op)
			if err == nil {
				return result, waitForIndex(ctx, b.cluster, result.Index)
			}
			var unsent interface{ NotSent() bool }
			if errors.Is(err, errBatchRefused) || errors.As(err, &unsent) && unsent.NotSent() {
				break // Propose reports the refusal, or finds another path to the leader
			}
		}
		if !wake.After(ctx, forwardPause) {
			return fsm.Result{}, ctx.Err()
		}
	}
	return b.cluster.Propose(ctx, op, origin)
}

func (b *batcher) forward(ctx context.Context, leader string, op fsm.UpdateApps) (fsm.Result, error) {
	body, err := fsm.Command{Op: op}.Encode()
	if err != nil {
		return fsm.Result{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	reply, err := b.cluster.Call(ctx, leader, batchMethod, body)
	if err != nil {
		return fsm.Result{}, err
	}
	if len(reply) != 16 {
		return fsm.Result{}, errBatchRefused
	}
	return fsm.Result{Index: binary.BigEndian.Uint64(reply), Serial: binary.BigEndian.Uint64(reply[8:])}, nil
}

// handle runs on the leader and queues a batch that another node forwarded. body is an encoded fsm.Command. The reply
// holds the result's index and serial, or is empty if the state machine refused the batch.
func (b *batcher) handle(ctx context.Context, _ string, body []byte) ([]byte, error) {
	if !b.cluster.IsLeader() {
		return nil, errNotLeader
	}
	command, err := fsm.DecodeCommand(body)
	if err != nil {
		return nil, err
	}
	op, ok := command.Op.(fsm.UpdateApps)
	if !ok {
		return nil, errors.New("the command is not a batch of application updates")
	}
	result, err := b.submit(ctx, op)
	if errors.As(err, new(*fsm.Refusal)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, result.Index), result.Serial), nil
}
