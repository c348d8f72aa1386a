package routing

import "slices"

// Union returns the table that results from reading the records of first and then those of second. If both have an
// entry for a key and sender, second wins.
func Union(first, second *Table) *Table {
	u, _ := (*Table)(nil).Merge(first, second, append(first.Keys(), second.Keys()...))
	return u
}

// Merge incrementally updates s, the union of earlier versions of first and second. touched lists what has changed in
// either since then. If second is empty, the union is first itself.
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

// Merge incrementally updates t, the union of earlier versions of first and second. keys lists the keys that have
// changed in either since then. Merge also returns the keys that changed in the union.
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

// follow sets the owner of meid from second or, failing that, from first. If neither has it, the MEID is deleted.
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

// UnionEdit updates the union of two states in step with an [Edit] of the first one, so that little work remains for
// the commit. Apply each update to the Edit first and then to the UnionEdit. The two must not be used concurrently.
type UnionEdit struct {
	first  *Edit
	second State
	table  *tableEdit // nil if second has no routes, in which case the union uses those of first
	meids  *mapEdit   // nil if second has no MEIDs
	failed bool
}

// Union starts an edit of union, which must be the union of the state before e and of second.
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

// Commit returns the union of next, which is the result of the Edit, and the second state. If ok is false, the caller
// must compute the union with [State.Merge].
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
