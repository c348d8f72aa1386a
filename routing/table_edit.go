package routing

import (
	"fmt"
	"slices"
)

// tableEdit is a copy-on-write edit of a table. It copies a shard on the first write.
type tableEdit struct {
	was   *Table
	now   *Table // its digest excludes the fresh routes
	owned [tableShards]bool
	// touched lists the keys whose route was changed. Routes are compared with the original table or, if the table was
	// cleared, with an empty one.
	touched  []uint64
	loose    bool     // touched may contain duplicates, or keys that were changed back
	fresh    []*route // routes that need a digest; some may have been replaced since
	full     bool     // the table was cleared, so touched omits the keys that were not added again
	interner interner
}

func (t *Table) edit() *tableEdit {
	if t == nil {
		t = new(Table)
	}
	now := *t
	return &tableEdit{was: t, now: &now, interner: newInterner()}
}

// clear drops all routes.
func (e *tableEdit) clear() {
	e.now = new(Table)
	for i := range e.owned {
		e.owned[i] = true
	}
	e.fresh, e.touched, e.loose = nil, nil, false
	e.full = true
}

func (e *tableEdit) entries(key Key) []*Entry { return e.place(key).entries() }

// place is the slot that holds a key's route, or in which it would be inserted.
type place struct {
	key, hash uint64
	slot      int    // index in the shard; valid until the shard is modified
	route     *route // nil if the key has no route
}

func (e *tableEdit) place(key Key) place {
	at := place{key: key.packed()}
	at.hash = hashKey(at.key)
	if s := e.now.shards[shardOf(at.hash)]; s != nil {
		at.slot = s.find(at.key, at.hash)
		at.route = s.slots[at.slot].route
	}
	return at
}

func (p place) entries() []*Entry {
	if p.route == nil {
		return nil
	}
	return p.route.entries
}

// put sets the entries of a key and retains the slice. An empty slice removes the key. Entries that equal those before
// the edit keep their identity.
func (e *tableEdit) put(key Key, entries []*Entry) { e.putAt(e.place(key), newRoute(entries)) }

// putAt stores r, which must not be shared, or removes the route if r is nil.
func (e *tableEdit) putAt(at place, r *route) {
	if at.route == nil && r == nil {
		return
	}
	i := shardOf(at.hash)
	was := e.was.shards[i].get(at.key, at.hash)
	if start := e.start(was); at.route == start {
		e.touched = append(e.touched, at.key)
	}
	s := e.now.shards[i]
	switch {
	case s == nil:
		s = &tableShard{slots: make([]tableSlot, 4)}
		at.slot = s.home(at.hash)
		e.now.shards[i], e.owned[i] = s, true
	case !e.owned[i]:
		s = s.clone() // cloning preserves slot indexes
		e.now.shards[i], e.owned[i] = s, true
	}
	if at.route != nil {
		e.leave(at.route)
	}
	if r == nil {
		s.drop(at.slot)
		e.loose = e.loose || e.start(was) == nil
		return
	}
	now := e.enter(was, r)
	e.loose = e.loose || now == was
	s.set(at, now)
}

// start returns the route that changes to a key are compared with. That is the key's original route, or nil if the edit
// has cleared the table.
func (e *tableEdit) start(was *route) *route {
	if e.full {
		return nil
	}
	return was
}

// leave subtracts a route from the counts and the digest.
func (e *tableEdit) leave(r *route) {
	e.now.keys--
	e.now.entries -= len(r.entries)
	if r.fresh {
		r.fresh = false // so that settle skips it
		r.entries = nil // or e.fresh would keep every earlier list of a key with many senders
		return
	}
	e.now.digest = e.now.digest.Sub(r.digest)
}

// enter adds r to the counts and returns it. If the key's original route (the was parameter) has the same entries,
// enter returns the original instead, so that the pointer stays the same.
func (e *tableEdit) enter(was, r *route) *route {
	e.now.keys++
	e.now.entries += len(r.entries)
	if was != nil {
		was.adopt(&r.entries[len(r.entries)-1]) // earlier entries were adopted when they were added
		if equalEntries(was.entries, r.entries) {
			e.now.digest = e.now.digest.Add(was.digest)
			return was
		}
	}
	e.fresh = append(e.fresh, r)
	return r
}

// adopt replaces *e with an equal entry of r, if there is one, so that an unchanged entry keeps its pointer.
func (r *route) adopt(e **Entry) {
	if i := slices.IndexFunc(r.entries, (*e).Equal); i >= 0 {
		*e = r.entries[i]
	}
}

// add validates and applies a Route or Unroute record.
func (e *tableEdit) add(r *Record) error {
	at := e.place(r.Key)
	next, err := e.next(at.entries(), r)
	if err != nil {
		return err
	}
	if next != nil && len(next.entries) > MaxPerKey {
		return fmt.Errorf("more than %d entries with key %v", MaxPerKey, r.Key)
	}
	e.putAt(at, next)
	if e.now.entries > MaxEntries {
		return fmt.Errorf("more than %d entries", MaxEntries)
	}
	return nil
}

// next returns the route that results from applying r to the entries of its key.
func (e *tableEdit) next(entries []*Entry, r *Record) (*route, error) {
	senders, err := e.interner.senders(r.Senders)
	if err != nil {
		return nil, err
	}
	if r.Verb == Unroute {
		if len(entries) == 0 {
			return nil, nil
		}
		return newRoute(without(entries, r.Key, senders)), nil
	}
	groups, err := e.interner.groups(r.ByMEID, r.Groups)
	if err != nil {
		return nil, err
	}
	entry := Entry{Key: r.Key, Senders: senders, ByMEID: r.ByMEID, Groups: groups}
	if len(entries) == 0 {
		return newSingleRoute(entry), nil
	}
	return newRoute(with(entries, sealed(entry))), nil
}

// settle computes the digests of the fresh routes. Calling it periodically keeps commit fast.
func (e *tableEdit) settle() {
	for _, r := range e.fresh {
		if r.fresh {
			r.digest, r.fresh = digestOf(r.entries), false
			e.now.digest = e.now.digest.Add(r.digest)
		}
	}
	e.fresh = e.fresh[:0]
}

// end is like commit, but cheaper because it does not list the changed keys.
func (e *tableEdit) end() *Table {
	e.settle()
	if !e.full && !slices.ContainsFunc(e.touched, e.differs) {
		return e.was
	}
	return e.now
}

// differs reports whether the edit changed the entries of a packed key.
func (e *tableEdit) differs(p uint64) bool { return e.now.route(p) != e.was.route(p) }

// commit finishes the edit and returns the new table and the changed keys, in unspecified order.
func (e *tableEdit) commit() (*Table, []Key) {
	e.settle()
	changed := e.touched
	if e.full {
		changed = append(changed, e.missing()...)
	}
	if e.loose {
		changed = slices.DeleteFunc(changed, func(p uint64) bool { return !e.differs(p) })
		slices.Sort(changed)
		changed = slices.Compact(changed)
	}
	if len(changed) == 0 {
		return e.was, nil
	}
	return e.now, unpackAll(changed)
}

// missing returns the keys that the edit removed.
func (e *tableEdit) missing() []uint64 {
	var packed []uint64
	for i, s := range e.was.shards {
		for p := range s.all() {
			if e.now.shards[i].get(p, hashKey(p)) == nil {
				packed = append(packed, p)
			}
		}
	}
	return packed
}

func unpackAll(packed []uint64) []Key {
	keys := make([]Key, len(packed))
	for i, p := range packed {
		keys[i] = unpack(p)
	}
	return keys
}
