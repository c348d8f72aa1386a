package routing

import (
	"iter"
	"maps"
	"slices"
)

// Table is one version of a route table. It is immutable and safe to share. A nil table is empty.
type Table struct {
	shards  [tableShards]*tableShard
	keys    int
	entries int
	digest  Digest
}

// route holds the entries of one key, in order of increasing precedence.
type route struct {
	entries []*Entry
	one     [1]*Entry // inline storage for a single entry, which saves lookups a cache miss
	digest  Digest
	fresh   bool // created by an edit that has not computed its digest yet
}

// newRoute returns a route that retains entries, or nil if there are none.
func newRoute(entries []*Entry) *route {
	switch len(entries) {
	case 0:
		return nil
	case 1:
		return new(route).of(entries[0])
	}
	return &route{entries: entries, fresh: true}
}

// of initializes r with a single entry.
func (r *route) of(single *Entry) *route {
	r.one[0] = single
	r.entries, r.fresh = r.one[:], true
	return r
}

// newSingleRoute allocates a route and its only entry together. Nearly all routes have one entry, and a table may have
// a million.
func newSingleRoute(e Entry) *route {
	single := &struct {
		route
		entry Entry
	}{entry: e}
	single.entry.digest = hashEntry(&e)
	return single.of(&single.entry)
}

// Len returns the number of entries.
func (t *Table) Len() int {
	if t == nil {
		return 0
	}
	return t.entries
}

// Digest returns the digest of all entries.
func (t *Table) Digest() Digest {
	if t == nil {
		return Digest{}
	}
	return t.digest
}

// Entries returns the entries of a key. The last one that matches a sender applies. The caller must not modify the
// slice.
func (t *Table) Entries(key Key) []*Entry {
	if t == nil {
		return nil
	}
	if r := t.route(key.packed()); r != nil {
		return r.entries
	}
	return nil
}

func (t *Table) route(key uint64) *route {
	hash := hashKey(key)
	return t.shards[shardOf(hash)].get(key, hash)
}

// Keys returns all keys in order.
func (t *Table) Keys() []Key {
	if t == nil {
		return nil
	}
	packed := make([]uint64, 0, t.keys)
	for _, s := range t.shards {
		for k := range s.all() {
			packed = append(packed, k)
		}
	}
	return unpackSorted(packed)
}

// unpackSorted returns the unpacked keys in order.
func unpackSorted(packed []uint64) []Key {
	keys := unpackAll(packed)
	slices.SortFunc(keys, Key.Compare)
	return keys
}

// All yields the entries sorted by key, and within a key by increasing precedence.
func (t *Table) All() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, key := range t.Keys() {
			for _, e := range t.Entries(key) {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// Unsorted yields the entries in unspecified order. It is cheaper than [Table.All].
func (t *Table) Unsorted() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		if t == nil {
			return
		}
		for _, s := range t.shards {
			for _, r := range s.all() {
				for _, e := range r.entries {
					if !yield(e) {
						return
					}
				}
			}
		}
	}
}

// Endpoints returns the distinct members of all groups, sorted.
func (t *Table) Endpoints() []string {
	seen := map[string]bool{}
	for e := range t.Unsorted() {
		for _, g := range e.Groups {
			for _, m := range g {
				seen[m] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

// Sender holds the names by which an entry can refer to the sender of a message. Each must match exactly, and an empty
// name matches nothing.
type Sender struct {
	Source  string // the header's src field: host name or RMR_SRC_ID, and port
	Address string // the header's srcip field: IP address and port
	Name    string // the registered name, if it differs from Source
}

func (s Sender) is(item string) bool {
	return item != "" && (item == s.Source || item == s.Address || item == s.Name)
}

// Lookup returns the entry for a message's type and subscription id, or else the type's entry for [AnySubID], or nil.
// As in RMR, there is no fallback from an entry that exists but has no endpoint left for this sender.
func (t *Table) Lookup(mtype, subID int32, s Sender) *Entry {
	if t == nil {
		return nil
	}
	if e := t.find(Key{mtype, subID}, s); e != nil || subID == AnySubID {
		return e
	}
	return t.find(Key{mtype, AnySubID}, s)
}

// find returns the entry with exactly this key that applies to s, or nil.
func (t *Table) find(key Key, s Sender) *Entry {
	r := t.route(key.packed())
	if r == nil {
		return nil
	}
	for i := len(r.entries) - 1; i >= 0; i-- {
		if e := r.entries[i]; e.For(s) {
			return e.visible()
		}
	}
	return nil
}

func (e *Entry) visible() *Entry {
	if e.Hidden {
		return nil
	}
	return e
}
