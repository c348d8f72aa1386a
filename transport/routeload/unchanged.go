package routeload

import (
	"context"
	"errors"

	"floe/fsm"
	"floe/routing"
)

// worthComparing is the number of records and MEIDs from which an update is
// compared with the routes first. A smaller one costs less than the read.
const worthComparing = 32

// errDiffers says that an update has to be loaded.
var errDiffers = errors.New("the update changes the routes")

// confirmUnchanged replaces an update that changes nothing by an empty command,
// which is audited and answered as the update would be. Otherwise it returns
// errDiffers.
func (l *Loader) confirmUnchanged(ctx context.Context, u routing.Update, c fsm.Condition, from string) (fsm.Result, error) {
	if !large(u) {
		return fsm.Result{}, errDiffers
	}
	v, err := l.group.Read(ctx)
	if err != nil {
		return fsm.Result{}, err
	}
	routes := v.Routes
	// The last record shows most real changes without the work of applying all.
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
			if n += 1 + len(b.Records[i].MEIDs); n >= worthComparing {
				return true
			}
		}
	}
	return false
}

// lastRecord returns an update of the one record that no other overrides.
func lastRecord(u routing.Update) routing.Update {
	b := u.Blocks[len(u.Blocks)-1]
	if b.Kind == routing.FullTable {
		b.Kind = routing.TableDelta
	}
	b.Records = b.Records[max(0, len(b.Records)-1):]
	return routing.Update{Blocks: []routing.Block{b}}
}

// changes counts an invalid update as a change, so that loading it reports why.
func changes(s routing.State, u routing.Update) bool {
	_, changed, err := s.Apply(u)
	return err != nil || !changed.Empty()
}
