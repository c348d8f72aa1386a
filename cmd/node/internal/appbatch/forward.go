package appbatch

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"floe/fsm"
)

// Method is the call by which a node adds its batch to the leader's. The request is a
// command; the reply has the result's index and serial, or is empty after a refusal.
const Method = "apps.update"

const (
	// fewNodes is up to which cluster size each node proposes its own batches.
	fewNodes = 7
	// forwardTimeout limits one call, and forwardPause is the time between two.
	forwardTimeout = 3 * time.Second
	forwardPause   = 200 * time.Millisecond
)

// commit commits a batch. In a large cluster it goes through the leader's batcher, also
// while the leader is busy or being elected: a command from every node would make that
// worse. So a batch may be committed twice, like any request that the route manager repeats.
func (b *Batcher) commit(ctx context.Context, op fsm.UpdateApps) (fsm.Result, error) {
	for len(b.group.View().Servers) > fewNodes && !b.group.IsLeader() {
		if leader := b.group.LeaderID(); leader != "" {
			result, err := b.forward(ctx, leader, op)
			if err == nil {
				return result, b.reach(ctx, result.Index)
			}
			var unsent interface{ NotSent() bool }
			if errors.Is(err, errRefused) || errors.As(err, &unsent) && unsent.NotSent() {
				break // Propose reports the refusal, or finds another path to the leader
			}
		}
		select {
		case <-time.After(forwardPause):
		case <-ctx.Done():
			return fsm.Result{}, ctx.Err()
		}
	}
	return b.group.Propose(ctx, op, "route manager")
}

var errRefused = errors.New("the state refused the batch")

func (b *Batcher) forward(ctx context.Context, leader string, op fsm.UpdateApps) (fsm.Result, error) {
	body, err := fsm.Command{Op: op}.Encode()
	if err != nil {
		return fsm.Result{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	reply, err := b.group.Call(ctx, leader, Method, body)
	if err != nil {
		return fsm.Result{}, err
	}
	if len(reply) != 16 {
		return fsm.Result{}, errRefused
	}
	return fsm.Result{Index: binary.BigEndian.Uint64(reply), Serial: binary.BigEndian.Uint64(reply[8:])}, nil
}

// reach waits until the local replica has an index.
func (b *Batcher) reach(ctx context.Context, index uint64) error {
	for changed := b.group.Changed(); b.group.View().Index < index; changed = b.group.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Handle answers [Method].
func (b *Batcher) Handle(ctx context.Context, _ string, body []byte) ([]byte, error) {
	if !b.group.IsLeader() {
		return nil, errors.New("this node is not the leader")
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
