package imported

import (
	"context"
	"errors"
	"slices"

	"floe/fsm"
)

// State reads and changes the replicated state.
type State interface {
	// View returns the local replica.
	View() *fsm.View
	// ReadAll performs a linearizable read of the complete state.
	ReadAll(ctx context.Context) (*fsm.View, error)
	Propose(ctx context.Context, op fsm.Op) (fsm.Result, error)
}

const (
	// guardedAttempts is how often a batch is proposed on the condition that the graph is unchanged.
	guardedAttempts = 4
	// takeOversPerEntry is the size of a batch if the take-overs do not fit in the log entry of their change.
	takeOversPerEntry = 1000
)

// Propose commits op, extended as by [Keeper.Extend] for the current state.
func (k *Keeper) Propose(ctx context.Context, state State, op fsm.Op) (fsm.Result, error) {
	if !mayConcernImports(state.View(), op) {
		return state.Propose(ctx, op)
	}
	for attempt := 0; ; attempt++ {
		v, err := state.ReadAll(ctx)
		if err != nil {
			return fsm.Result{}, err
		}
		added, err := k.judge(ctx, v, op)
		if err != nil {
			return fsm.Result{}, err
		}
		if added.isEmpty() {
			return state.Propose(ctx, op)
		}

		// A take-over would bring back a subscriber that has just unsubscribed, and a removal could hit one that has just
		// subscribed itself, so the batch requires an unchanged graph. The last attempt does not, because busy clients must
		// not prevent a withdrawal of access.
		isLast := attempt == guardedAttempts
		var conditions []fsm.Op
		if !isLast {
			conditions = []fsm.Op{fsm.Revert{Seen: v.History.Last()}}
		}
		result, err := commit(ctx, state, conditions, added, op)
		if _, refused := err.(*fsm.Refusal); !refused || isLast { // an error that wraps a refusal is an unknown outcome
			return result, err
		}
	}
}

// commit proposes a change with its additions, in one batch if that fits in a log entry.
func commit(ctx context.Context, state State, conditions []fsm.Op, added additions, op fsm.Op) (fsm.Result, error) {
	result, err := state.Propose(ctx, fsm.Batch{Ops: slices.Concat(conditions, added.around(op).Ops)})
	if !errors.Is(err, fsm.ErrCommandSize) {
		return result, err
	}

	// A take-over by an address that may already subscribe is harmless without its change. An exemption is not.
	var takeOvers []fsm.Op
	rest := additions{after: added.after}
	for _, op := range added.before {
		if op.Kind() == fsm.KindTakeOver {
			takeOvers = append(takeOvers, op)
		} else {
			rest.before = append(rest.before, op)
		}
	}
	for part := range slices.Chunk(takeOvers, takeOversPerEntry) {
		if _, err := state.Propose(ctx, fsm.Batch{Ops: part}); err != nil {
			return fsm.Result{}, err
		}
	}
	return state.Propose(ctx, rest.around(op))
}
