package routing

import "slices"

// Union overlays the second table on the first, as if their records were read in that order. If both have an entry for
// the same key and sender, the second table wins.
func Union(first, second *Table) *Table {
	u, _ := (*Table)(nil).Merge(first, second, append(first.Keys(), second.Keys()...))
	return u
}

// Merge returns the union of the states first and second. It works incrementally from s, which must be the union of
// earlier versions of the two. touched lists what has changed in either state since then. If the second state is empty,
// Merge returns the first state itself.
func (s State) Merge(first, second State, touched Changes) State {
	u := first
	if second.Table.Len() > 0 {
		u.Table, _ = s.Table.Merge(first.Table, second.Table, touched.Routes)
	}
	if second.MEIDs.Len() > 0 {
		u.MEIDs = s.MEIDs.merge(first.MEIDs, second.MEIDs, touched.MEIDs)
	}
	return u
}

// Merge returns the union of the tables first and second, and the keys that changed in the union. It works
// incrementally from t, which must be the union of earlier versions of the two. keys lists the keys that have changed
// in either table since then.
func (t *Table) Merge(first, second *Table, keys []Key) (*Table, []Key) {
	e := t.edit()
	for _, key := range keys {
		e.put(key, merged(first.Entries(key), second.Entries(key)))
	}
	return e.commit()
}

// merged returns the entries of one key in the union, in a new slice that an edit may modify.
func merged(first, second []*Entry) []*Entry {
	entries := first
	for _, later := range second {
		entries = with(entries, later)
	}
	return append([]*Entry(nil), entries...)
}

// merge is the equivalent of [Table.Merge] for MEID maps.
func (m *MEIDMap) merge(first, second *MEIDMap, meids []string) *MEIDMap {
	e := m.edit()
	for _, meid := range meids {
		e.follow(meid, second.Owner, first.Owner)
	}
	merged, _ := e.commit()
	return merged
}

// follow sets the owner of meid to its owner in the second map or, failing that, in the first map. If neither map has
// the MEID, it is deleted.
func (e *mapEdit) follow(meid string, second, first func(string) (string, bool)) {
	owner, ok := second(meid)
	if !ok {
		owner, ok = first(meid)
	}
	if !ok {
		e.release(meid)
		return
	}
	e.assignAll([]string{meid}, e.owner(owner))
}

// UnionEdit keeps the union of two states up to date while an [Edit] changes the first state. This leaves little work
// for the commit. Apply each update to the Edit first, and then to the UnionEdit. The two must not be used
// concurrently.
type UnionEdit struct {
	first  *Edit
	second State
	table  *tableEdit // nil if the second state has no routes; the union then shares the first state's table
	meids  *mapEdit   // nil if the second state has no MEIDs
	failed bool
}

// Union starts a UnionEdit that follows e. The union parameter must be the union of two states: the one that e started
// from, and second.
func (e *Edit) Union(union, second State) *UnionEdit {
	u := &UnionEdit{first: e, second: second}
	if second.Table.Len() > 0 {
		u.table = union.Table.edit()
	}
	if second.MEIDs.Len() > 0 {
		u.meids = union.MEIDs.edit()
	}
	return u
}

// Expect is like [Edit.Expect].
func (u *UnionEdit) Expect(meids int) {
	if u.meids != nil {
		u.meids.expect(meids)
	}
}

// Follow updates the union for a new version of the second state. If that state gains its first routes or MEIDs, the
// edit is abandoned and Commit returns false.
func (u *UnionEdit) Follow(second State) {
	if u.second == second {
		return
	}
	c := Diff(u.second, second)
	u.second = second
	if u.table == nil && second.Table.Len() > 0 || u.meids == nil && second.MEIDs.Len() > 0 {
		u.failed = true
	}
	if u.table != nil {
		for _, key := range c.Routes {
			u.route(key)
		}
		u.table.settle()
	}
	if u.meids != nil {
		for _, meid := range c.MEIDs {
			u.meid(meid)
		}
	}
}

// Do updates the union for an update that was just applied to the Edit.
func (u *UnionEdit) Do(done Update) {
	if u.table != nil {
		u.routes(done)
	}
	if u.meids == nil {
		return
	}
	for i := range done.Blocks {
		for j := range done.Blocks[i].Records {
			if r := &done.Blocks[i].Records[j]; r.Verb == Assign || r.Verb == Release {
				u.add(r)
			}
		}
	}
}

func (u *UnionEdit) routes(done Update) {
	for i := range done.Blocks {
		if done.Blocks[i].Kind == FullTable {
			u.table.clear()
			for _, key := range u.second.Table.Keys() {
				u.route(key)
			}
			break
		}
	}
	for i := range done.Blocks {
		for j := range done.Blocks[i].Records {
			if r := &done.Blocks[i].Records[j]; r.Verb == Route || r.Verb == Unroute {
				u.route(r.Key)
			}
		}
	}
	u.table.settle()
}

func (u *UnionEdit) route(key Key) {
	u.table.put(key, merged(u.first.table.entries(key), u.second.Table.Entries(key)))
}

// add applies an MEID record, except for the MEIDs that the second state overrides.
func (u *UnionEdit) add(r *Record) {
	first := r.MEIDs
	if slices.ContainsFunc(first, u.second.owns) {
		first = slices.DeleteFunc(slices.Clone(first), u.second.owns)
	}
	if len(first) == 0 {
		return
	}
	if r.Verb == Assign {
		u.meids.assignAll(first, u.meids.owner(r.Owner))
		return
	}
	for _, meid := range first {
		u.meids.release(meid)
	}
}

func (s State) owns(meid string) bool {
	_, ok := s.MEIDs.Owner(meid)
	return ok
}

func (u *UnionEdit) meid(meid string) {
	u.meids.follow(meid, u.second.MEIDs.Owner, u.first.meids.ownerOf)
}

// Commit returns the union of the Edit's result, passed as next, and the second state. If ok is false, the caller must
// compute the union with [State.Merge].
func (u *UnionEdit) Commit(next State) (union State, ok bool) {
	if u.failed {
		return State{}, false
	}
	union = next
	if u.second.Table.Len() > 0 {
		union.Table = u.table.end()
	}
	if u.second.MEIDs.Len() > 0 {
		union.MEIDs, _ = u.meids.commit()
	}
	return union, true
}
