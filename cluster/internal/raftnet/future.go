package raftnet

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/hashicorp/raft"
)

// Await submits a request to Raft and waits for the result, until ctx is done or Raft has stopped.
func (r *Raft) Await(ctx context.Context, request func() raft.Future) (raft.Future, error) {
	var future raft.Future
	done := make(chan error, 1)
	started := r.Go(func() {
		future = request()
		failOnShutdown(future, r.shutDown)
		done <- future.Error()
	})
	if !started {
		return nil, raft.ErrNotLeader
	}
	select {
	case err := <-done:
		return future, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// ApplyAll appends commands in order, without waiting in between, and then waits like Await until all are applied.
// [NotAppended] is true for the error only if none of them has entered the log.
func (r *Raft) ApplyAll(ctx context.Context, commands [][]byte, deadline time.Time) ([]raft.ApplyFuture, error) {
	all := make(applyFutures, len(commands))
	_, err := r.Await(ctx, func() raft.Future {
		for i, data := range commands {
			all[i] = r.Apply(data, max(time.Until(deadline), time.Millisecond))
		}
		for _, future := range all {
			failOnShutdown(future, r.shutDown)
		}
		return all
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// applyFutures is the future of several commands.
type applyFutures []raft.ApplyFuture

var errPartlyAppended = errors.New("the leader stopped accepting changes")

// Error waits for all commands. It prefers an error after which one of them may be in the log.
func (all applyFutures) Error() (err error) {
	appended := false
	for _, future := range all {
		switch failed := future.Error(); {
		case failed == nil:
			appended = true
		case NotAppended(failed):
			err = failed
		default:
			return failed
		}
	}
	if appended && err != nil {
		return errPartlyAppended
	}
	return err
}

// failOnShutdown makes a future return once shutDown is closed. Raft v1.8.0 never completes some futures that are
// queued when it stops (verifications, transfers, entries not yet applied). Futures have a ShutdownCh field for this
// purpose, but Raft leaves it unset. Their types are unexported, so the field is set by reflection.
func failOnShutdown(future raft.Future, shutDown chan struct{}) {
	v := reflect.Indirect(reflect.ValueOf(future))
	if v.Kind() != reflect.Struct {
		return
	}
	if ch := v.FieldByName("ShutdownCh"); ch.IsValid() && ch.CanSet() && ch.IsNil() {
		ch.Set(reflect.ValueOf(shutDown))
	}
}

// NotAppended reports whether an error from Raft proves that the request never entered the log. ErrRaftShutdown does
// not: Raft returns it in both cases.
func NotAppended(err error) bool {
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipTransferInProgress) ||
		errors.Is(err, raft.ErrEnqueueTimeout)
}

// OfferLeadership makes one attempt to transfer leadership to a node.
func (r *Raft) OfferLeadership(ctx context.Context, id string) error {
	_, err := r.Await(ctx, func() raft.Future {
		return r.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id))
	})
	return err
}
