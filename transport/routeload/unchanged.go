package routeload

import (
	"context"
	"errors"

	"floe/fsm"
	"floe/routing"
)

// worthComparing is the minimum number of records and MEIDs for which an update is first compared with the current
// routes. Proposing a smaller update is cheaper than the read.
const worthComparing = 32

// errDiffers means that an update changes the routes and must be loaded.
var errDiffers = errors.New("the update changes the routes")

// confirmUnchanged proposes an empty command in place of an update that would change nothing. That command produces the
// same audit line and result as the update would. If the update changes something, it returns errDiffers.
func (l *Loader) confirmUnchanged(ctx context.Context, u routing.Update, c fsm.Condition, from string) (fsm.Result, error) {
	if !large(u) {
		return fsm.Result{}, errDiffers
	}
	v, err := l.group.Read(ctx)
	if err != nil {
		return fsm.Result{}, err
	}
	routes := v.Routes
	// Checking the last record first detects most real changes without applying the entire update.
	if routes.LoadedAt == 0 || routes.Check(c) != nil || changes(routes.Loaded, lastRecord(u)) || changes(routes.Loaded, u) {
		return fsm.Result{}, errDiffers
	}
	r, err := l.group.Propose(ctx, fsm.ChangeRoutes{If: fsm.AtVersion(routes.Version)}, from)
	if errors.Is(err, fsm.ErrRoutesChanged) {
		return fsm.Result{}, errDiffers
	}
	return r, err
}

func large(u routing.Update) bool {
	n := 0
	for _, b := range u.Blocks {
		for i := range b.Records {
			n += 1 + len(b.Records[i].MEIDs)
			if n >= worthComparing {
				return true
			}
		}
	}
	return false
}

// lastRecord returns an update that holds only u's last record, which no other record can override.
func lastRecord(u routing.Update) routing.Update {
	b := u.Blocks[len(u.Blocks)-1]
	if b.Kind == routing.FullTable {
		b.Kind = routing.TableDelta
	}
	b.Records = b.Records[max(0, len(b.Records)-1):]
	return routing.Update{Blocks: []routing.Block{b}}
}

// changes reports whether u changes s. An invalid update counts as a change, so that loading it reports the error.
func changes(s routing.State, u routing.Update) bool {
	_, changed, err := s.Apply(u)
	return err != nil || !changed.Empty()
}
