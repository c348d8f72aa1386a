package routing

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Encoder encodes route tables for one RMR application, or for several that get the same table. Every table has an id
// and a record count, and contains nothing that RMR would crash on or misread.
type Encoder struct {
	// ID is the table id, which the application repeats in its acknowledgement. Characters other than letters, digits,
	// dots, dashes and underscores are replaced by dashes. An empty ID is written as one dash.
	ID string
	// Chunk is the size in bytes above which a table is split into several messages, or 0 for no limit. Splits occur
	// only between records, so a message with a single record may be larger.
	Chunk int
	// Other reports whether sender is the registered name or address of an application other than the recipient. An
	// entry is omitted if Other returns true for all its senders. If Other is nil, no entry is omitted.
	Other func(sender string) bool
	// Groups returns the groups to write for an entry, after substituting topics and relays and removing dead members.
	// If it is nil, groups are written unchanged. Remaining topics are never written. An entry that is left without
	// groups is omitted, so the application falls back to the type's entry for any subscription id.
	Groups func(e *Entry) (groups [][]string, byMEID bool)
}

// Full returns the messages that atomically install s in an application, and delete the MEIDs listed in the gone
// parameter. Together the messages form one table, which includes the MEID records.
func (c *Encoder) Full(s State, gone []string) [][]byte {
	w := c.begin(FullTable)
	for _, key := range s.Table.Keys() {
		c.entries(w, s.Table.Entries(key))
	}
	w.release(gone)
	if s.MEIDs.Len() > 0 {
		w.text, _ = appendMap(w.text, s.MEIDs, s.MEIDs.slots(), w.cut)
	}
	return w.end(FullTable, w.routes)
}

// Delta returns the messages that update an application to s, or nil if changes is empty. The application must have
// received a full table, and may differ from s only in the keys and MEIDs in changes. MEIDs without an owner and keys
// without entries are deleted.
func (c *Encoder) Delta(s State, changes Changes) [][]byte {
	if changes.Empty() {
		return nil
	}
	kind := TableDelta
	if len(changes.Routes) == 0 {
		kind = MapUpdate // only the end record of a meid_map counts MEID records
	}
	w := c.begin(kind)
	for _, key := range changes.Routes {
		entries := s.Table.Entries(key)
		if !c.replaces(entries) {
			w.route(appendDel(w.text, key, nil))
		}
		c.entries(w, entries)
	}
	maps := w.meids(s.MEIDs, changes.MEIDs)
	if kind == MapUpdate {
		return w.end(kind, maps)
	}
	return w.end(kind, w.routes)
}

// Differing returns those of keys whose encoded entries have changed, in the order given. It compares table t, as
// encoded by c, with the previous table, as encoded by old.
func (c *Encoder) Differing(t *Table, old *Encoder, was *Table, keys []Key) []Key {
	var differ []Key
	var now, before messages
	for _, key := range keys {
		now.text, before.text = now.text[:0], before.text[:0]
		c.entries(&now, t.Entries(key))
		old.entries(&before, was.Entries(key))
		if !slices.Equal(now.text, before.text) {
			differ = append(differ, key)
		}
	}
	return differ
}

// relevant returns the entries without those that apply only to other applications.
func (c *Encoder) relevant(entries []*Entry) []*Entry {
	if c.Other == nil {
		return entries
	}
	return slices.DeleteFunc(slices.Clone(entries), func(e *Entry) bool {
		return !e.General() && !slices.ContainsFunc(e.Senders, func(s string) bool { return !c.Other(s) })
	})
}

// replaces reports whether the encoded entries overwrite everything that the application has for their key. That is the
// case if the first entry applies to every sender.
func (c *Encoder) replaces(entries []*Entry) bool {
	entries = c.relevant(entries)
	if len(entries) == 0 || !entries[0].General() {
		return false
	}
	_, _, ok := c.groups(entries[0])
	return ok
}

// groups returns the groups to write for an entry. ok is false if the entry is omitted.
func (c *Encoder) groups(e *Entry) (groups [][]string, byMEID, ok bool) {
	groups, byMEID = e.Groups, e.ByMEID
	if c.Groups != nil && !e.Hidden {
		groups, byMEID = c.Groups(e)
	}
	groups = sendable(groups)
	return groups, byMEID, e.Hidden || byMEID || len(groups) > 0
}

// entries writes the entries of one key, in order.
func (c *Encoder) entries(w *messages, entries []*Entry) {
	before := w.routes
	for _, e := range c.relevant(entries) {
		groups, byMEID, ok := c.groups(e)
		switch {
		case ok:
			w.route(appendRecord(w.text, e, byMEID, groups))
		case w.routes > before:
			// This entry is omitted, so write a del record for its senders. Otherwise they would fall back to the
			// earlier entry that this one overrides.
			w.route(appendDel(w.text, e.Key, e.Senders))
		}
	}
}

// sendable removes the members and groups that RMR would crash on, drop or fail to reach.
func sendable(groups [][]string) [][]string {
	if !slices.ContainsFunc(groups, unsendable) && len(groups) <= MaxGroups {
		return groups
	}
	var out [][]string
	for _, g := range groups {
		g = slices.DeleteFunc(slices.Clone(g), isNoAddress)
		g = g[:min(len(g), MaxMembers)]
		if len(g) > 0 && len(out) < MaxGroups {
			out = append(out, g)
		}
	}
	return out
}

func unsendable(group []string) bool {
	return len(group) == 0 || len(group) > MaxMembers || slices.ContainsFunc(group, isNoAddress)
}

func isNoAddress(member string) bool { return checkAddress(member, "endpoint") != nil }

// messages accumulates the text of a table and splits it into RMR messages.
type messages struct {
	done   [][]byte
	text   []byte
	mark   int // offset in text of the end of the last complete record
	chunk  int
	routes int
}

func (c *Encoder) begin(k Kind) *messages {
	w := &messages{chunk: c.Chunk}
	w.record(appendStart(nil, k, cmp.Or(strings.Map(plain, c.ID), "-")))
	return w
}

func plain(r rune) rune {
	switch {
	case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.', r == '-', r == '_':
		return r
	}
	return '-'
}

// record replaces w.text with text, which has one more record, and splits it if it is too large.
func (w *messages) record(text []byte) {
	w.text = text
	if next := w.cut(text); next != nil {
		w.text = next
	}
}

// cut splits text if its last record made it exceed the chunk size. It moves the earlier records into a finished
// message and returns the rest. Otherwise it returns nil.
func (w *messages) cut(text []byte) []byte {
	if w.chunk <= 0 || len(text) <= w.chunk || w.mark == 0 {
		w.mark = len(text)
		return nil
	}
	w.done = append(w.done, text[:w.mark:w.mark])
	rest := slices.Clone(text[w.mark:])
	w.mark = len(rest)
	return rest
}

func (w *messages) route(text []byte) {
	w.routes++
	w.record(text)
}

func (w *messages) end(k Kind, count int) [][]byte {
	w.record(appendEnd(w.text, k, count))
	return append(w.done, w.text)
}

// meids writes the current owner or the deletion of each MEID, and returns the number of records.
func (w *messages) meids(m *MEIDMap, meids []string) int {
	var gone []string
	owned := map[string][]string{}
	for _, meid := range meids {
		if owner, ok := m.Owner(meid); ok {
			owned[owner] = append(owned[owner], meid)
		} else {
			gone = append(gone, meid)
		}
	}
	n := w.release(gone)
	for _, owner := range slices.Sorted(maps.Keys(owned)) {
		n += w.list("mme_ar|"+owner+"|", owned[owner])
	}
	return n
}

func (w *messages) release(meids []string) int {
	meids = slices.DeleteFunc(slices.Clone(meids), func(m string) bool { return CheckMEID(m) != nil })
	return w.list("mme_del|", meids)
}

func (w *messages) list(head string, meids []string) int {
	n := 0
	slices.Sort(meids)
	for some := range slices.Chunk(slices.Compact(meids), MaxRecordMEIDs) {
		text := append(w.text, head...)
		for i, m := range some {
			if i > 0 {
				text = append(text, ' ')
			}
			text = append(text, m...)
		}
		w.record(append(text, '\n'))
		n++
	}
	return n
}
