package fsm

// Simulate returns the state after op, without changing anything, so that several ops can be tried in a row. The new
// state keeps the history of v; change has what the history would record about the graph and the routes. op may be
// larger than a log entry, but must not be part of a load or a restore. The error is the op's refusal.
func (v *View) Simulate(op Op) (after *View, change *Change, err error) {
	d := &draft{View: *v, at: v.Index + 1 + v.Shift, dryRun: true}
	next, result, err := d.try(op)
	if err == nil {
		err = result.Err()
	}
	if err != nil {
		return nil, nil, err
	}
	next.Index++
	e := effect{change: ChangeOf(op), before: v, after: &next, budget: maxChange}
	e.graph(op)
	e.routes(v.Routes.Loaded, next.Routes.Loaded, d.loaded, false)
	e.slice(op)
	return &next, e.change, nil
}
