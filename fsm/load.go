package fsm

import (
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"floe/routing"
)

// Limits on uncommitted loads.
const (
	// loadTTL is the number of log entries after its last part at which a load is considered abandoned and dropped.
	loadTTL = 4096
	// maxLoads is the maximum number of uncommitted loads. One more evicts the load that has been idle longest.
	maxLoads = 4
)

// load is an uncommitted route change that is too large for one log entry. It is based on the current routes, so all
// loads are dropped when the routes change.
type load struct {
	id    uint64
	last  uint64 // index of its last part
	parts []part
	edit  *loadEdit
}

// part is one staged part of a load. Only snapshots need its records, so they are kept encoded, which saves memory and
// garbage collection work.
type part struct {
	blocks   []encodedBlock
	table    bool     // whether a full table starts in this part
	released []string // the MEIDs that it deletes
}

// encodedBlock is a RouteBlock with pre-encoded records. The two types have the same encoding.
type encodedBlock struct {
	Kind    routing.Kind `codec:"k"`
	Records codec.Raw    `codec:"r,omitempty"`
}

func partOf(blocks []RouteBlock) part {
	p := part{table: hasFullTable(blocks)}
	for _, b := range blocks {
		encoded := encodedBlock{Kind: b.Kind}
		if len(b.Records) > 0 {
			encoded.Records = b.Records.append(nil)
		}
		p.blocks = append(p.blocks, encoded)
		for i := range b.Records {
			if b.Records[i].Verb == routing.Release {
				p.released = append(p.released, b.Records[i].MEIDs...)
			}
		}
	}
	return p
}

// pruneLoads returns the loads that have not expired at index at.
func pruneLoads(loads []load, at uint64) []load {
	for len(loads) > 0 && loads[0].last+loadTTL < at { // the first is the oldest
		loads = loads[1:]
	}
	return loads
}

// findLoad returns the position of a load in r.loads, after checking its number of parts. Unless dryRun is set, it also
// waits until the last part has been processed, and refuses a load that turned out to be invalid.
func (r Routes) findLoad(id uint64, parts int, dryRun bool) (int, error) {
	i := slices.IndexFunc(r.loads, func(l load) bool { return l.id == id })
	switch {
	case i < 0:
		return 0, &Refusal{Kind: ErrNoLoad,
			Detail: "it was dropped, as the routes changed or others came in between"}
	case len(r.loads[i].parts) != parts:
		return 0, refusef(ErrNoLoad, "it has %d parts, not %d", len(r.loads[i].parts), parts)
	case dryRun:
		return i, nil
	}
	if err := r.loads[i].edit.wait(); err != nil {
		return 0, &Refusal{Kind: ErrRoutes, Detail: err.Error()}
	}
	return i, nil
}

func (o StageRoutes) apply(d *draft) (Result, error) {
	if err := d.checkBlocks(o.Blocks); err != nil {
		return Result{}, err
	}
	r := &d.Routes
	if o.Part == 0 {
		r.loads = append(slices.Clone(r.loads), r.beginLoad(o.Load, o.MEIDs))
	}
	i, err := r.findLoad(o.Load, o.Part, d.dryRun)
	if err != nil || d.dryRun { // a dry run leaves the remaining checks to the real apply
		return Result{}, err
	}
	rest := slices.Delete(slices.Clone(r.loads), i, i+1)
	if len(rest) == maxLoads {
		rest = rest[1:]
	}
	r.loads = append(rest, r.loads[i].with(o.Blocks, r.derived(), d.at))
	return Result{Version: r.Version}, nil
}

// beginLoad returns an empty load based on the current routes. meids is the expected number of MEIDs, or 0 if it is
// unknown.
func (r Routes) beginLoad(id uint64, meids int) load {
	e := &loadEdit{loaded: r.Loaded.Edit()}
	e.union = e.loaded.Union(r.union, r.derived())
	if meids > 0 {
		e.do(func() error {
			e.loaded.Expect(meids)
			e.union.Expect(meids)
			return nil
		})
	}
	return load{id: id, edit: e}
}

// with returns the load with one more part, and starts processing that part.
func (l load) with(blocks []RouteBlock, derived routing.State, at uint64) load {
	l.last = at
	l.parts = append(slices.Clip(l.parts), partOf(blocks))
	l.edit.part(blocks, derived)
	return l
}

func (o CommitRoutes) apply(d *draft) (Result, error) {
	if err := d.Routes.Check(o.If); err != nil {
		return Result{}, err
	}
	i, err := d.Routes.findLoad(o.Load, o.Parts, d.dryRun)
	if err != nil || d.dryRun {
		return Result{}, err
	}
	l := d.Routes.loads[i]
	d.Routes.loads = slices.Delete(slices.Clone(d.Routes.loads), i, i+1)
	next, union, changes := l.edit.commit(d.Routes)
	touched := l.tombstoneCandidates(d.Routes)
	d.setLoaded(next, union, touched, changes, slices.ContainsFunc(l.parts, func(p part) bool { return p.table }))
	r := d.routesResult()
	r.Count = len(changes.Routes) + len(changes.MEIDs)
	return r, nil
}

// tombstoneCandidates returns the MEIDs whose tombstone the load may add or remove: existing MEIDs that it deletes, and
// MEIDs that already have a tombstone. Checking every MEID in the load would make the commit too slow.
func (l load) tombstoneCandidates(r Routes) []string {
	var meids []string
	for _, p := range l.parts {
		meids = append(meids, p.released...)
	}
	meids = slices.DeleteFunc(meids, func(m string) bool { _, existed := r.Loaded.MEIDs.Owner(m); return !existed })
	for meid := range r.Gone.All() {
		meids = append(meids, meid)
	}
	return meids
}

// loadEdit builds the routes of a load in the background, one part at a time, while Raft's goroutine goes on to decode
// and apply later entries. It is the only mutable object in a View. Only Apply uses it, in log order, so no part is
// processed twice. A snapshot stores the parts, from which the edit is rebuilt.
type loadEdit struct {
	loaded *routing.Edit
	union  *routing.UnionEdit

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
		u := RouteUpdate(blocks)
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
