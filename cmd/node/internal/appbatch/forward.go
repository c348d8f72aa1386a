package appbatch

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"floe/fsm"
)

// Method is the call by which a node adds its batch to the leader's. The request is a
// command; the reply has the result's index and serial.
const Method = "apps.update"

const (
	// fewNodes is up to which cluster size each node proposes its own batches.
	fewNodes = 7
	// forwardTimeout leaves a caller time to propose the batch itself.
	forwardTimeout = 3 * time.Second
)

// forward has the leader commit a batch, and waits until the local replica has it. After
// a failure the batch may be committed twice, like any request that the route manager repeats.
func (b *Batcher) forward(ctx context.Context, op fsm.UpdateApps) (_ fsm.Result, ok bool) {
	if len(b.group.View().Servers) <= fewNodes || b.group.IsLeader() {
		return fsm.Result{}, false
	}
	body, err := fsm.Command{Op: op}.Encode()
	if err != nil {
		return fsm.Result{}, false
	}
	limited, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	reply, err := b.group.Call(limited, b.group.LeaderID(), Method, body)
	if err != nil || len(reply) != 16 {
		return fsm.Result{}, false
	}
	result := fsm.Result{Index: binary.BigEndian.Uint64(reply), Serial: binary.BigEndian.Uint64(reply[8:])}
	for changed := b.group.Changed(); b.group.View().Index < result.Index; changed = b.group.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return fsm.Result{}, false
		}
	}
	return result, true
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
	if err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, result.Index), result.Serial), nil
}
