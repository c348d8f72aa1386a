package routing

import "slices"

// Entry holds the destinations for the messages of one key, from all senders or from specific ones. An entry in a table
// is immutable and safe to share. Successive versions of a table have the same pointer for an entry that did not
// change.
type Entry struct {
	Key     Key
	Senders []string   // senders that the entry applies to; empty for all
	Groups  [][]string // each group gets a copy, round-robin among its members
	ByMEID  bool       // send to the owner of the message's MEID instead of to Groups
	// Hidden marks the result of a del record with senders: those senders have no route for the key, regardless of
	// earlier entries.
	Hidden bool

	digest Digest
}

// sealed returns e with its digest computed. The entry must not be modified afterwards.
func sealed(e Entry) *Entry {
	e.digest = hashEntry(&e)
	return &e
}

// General reports whether the entry applies to every sender.
func (e *Entry) General() bool { return len(e.Senders) == 0 }

// For reports whether the entry applies to messages from s.
func (e *Entry) For(s Sender) bool {
	if len(e.Senders) == 0 {
		return true
	}
	for _, item := range e.Senders {
		if s.is(item) {
			return true
		}
	}
	return false
}

// Equal reports whether two entries have the same content.
func (e *Entry) Equal(o *Entry) bool {
	return e == o || e.Key == o.Key && e.ByMEID == o.ByMEID && e.Hidden == o.Hidden &&
		slices.Equal(e.Senders, o.Senders) && slices.EqualFunc(e.Groups, o.Groups, slices.Equal[[]string])
}

func equalEntries(a, b []*Entry) bool { return slices.EqualFunc(a, b, (*Entry).Equal) }

// sameSenders reports whether two lists contain the same senders, in any order.
func sameSenders(a, b []string) bool {
	return slices.Equal(a, b) || contains(a, b) && contains(b, a)
}

func contains(a, b []string) bool {
	for _, s := range b {
		if !slices.Contains(a, s) {
			return false
		}
	}
	return true
}

// with adds e to the entries of one key, and returns the result. As in RMR, the last entry that matches a sender wins.
// So e replaces an earlier entry for the same senders. If e applies to every sender, it also replaces all hidden
// entries.
func with(entries []*Entry, e *Entry) []*Entry {
	next := make([]*Entry, 0, len(entries)+1)
	for _, old := range entries {
		if sameSenders(old.Senders, e.Senders) || old.Hidden && e.General() {
			continue
		}
		next = append(next, old)
	}
	return unhidden(append(next, e))
}

// without applies a del record to the entries of one key, and returns the result. The listed senders lose their route,
// even a route that comes from an entry for every sender. This matches trash_entry in RMR's rt_generic_static.c.
func without(entries []*Entry, key Key, senders []string) []*Entry {
	if len(senders) == 0 {
		return nil
	}
	return with(entries, sealed(Entry{Key: key, Senders: senders, Hidden: true}))
}

// unhidden drops leading hidden entries, which have no earlier entry to hide.
func unhidden(entries []*Entry) []*Entry {
	for len(entries) > 0 && entries[0].Hidden {
		entries = entries[1:]
	}
	return entries
}
