package fsm

import "floe/routing"

// loadEdit builds the routes of a load in the background, one part at a time, while Raft's goroutine goes on to decode
// and apply later entries. It is the only mutable object in a View. Only Apply uses it, in log order, so no part is
// processed twice. A snapshot stores the parts, from which the edit is rebuilt.
type loadEdit struct {
	loaded *routing.Edit
	union  *routing.UnionEdit
	buf    []routing.Record // scratch space for the records of one part

	busy       chan struct{} // closed when the latest background task is done; nil before the first
	err        error         // why the load cannot be committed
	panicValue any           // recovered from the background task, if it panicked
}

// do waits for the previous task and then starts work in the background. Running one task at a time keeps parts from
// piling up on a node that is slower than the leader.
func (e *loadEdit) do(work func() error) {
	if e.wait() != nil {
		return
	}
	busy := make(chan struct{})
	e.busy = busy
	go func() {
		defer close(busy)
		defer func() { e.panicValue = recover() }()
		e.err = work()
	}()
}

// wait blocks until the background task is done and returns its error. If the task panicked, wait panics too, which
// halts the state at the entry that is being applied.
func (e *loadEdit) wait() error {
	if e.busy != nil {
		<-e.busy
	}
	if e.panicValue != nil {
		panic(e.panicValue)
	}
	return e.err
}

// part starts applying the blocks of a part, after all earlier parts.
func (e *loadEdit) part(blocks []RouteBlock, derived routing.State) {
	e.do(func() error {
		var u routing.Update
		u, e.buf = routeUpdate(blocks, e.buf)
		if err := e.loaded.Do(u); err != nil {
			return err
		}
		e.union.Follow(derived)
		e.union.Do(u)
		return nil
	})
}

// commit finishes the edit and returns the new loaded routes, their union with the derived routes, and the changes. The
// background task must be done.
func (e *loadEdit) commit(r Routes) (next, union routing.State, changes routing.Changes) {
	e.union.Follow(r.derived())
	next, changes = e.loaded.Commit()
	union, ok := e.union.Commit(next)
	if !ok {
		union = r.union.Merge(next, r.derived(), changes)
	}
	return next, union, changes
}
