package routing

import (
	"iter"
	"slices"
)

// Tombstones is a set of deleted MEIDs, each with the log index of its deletion. An RMR application keeps an MEID until
// it receives an explicit deletion. So a tombstone is kept until every application that may have the MEID has received
// the deletion. The set is immutable and safe to share. A nil set is empty.
type Tombstones struct {
	hashed[uint64]
	digest Digest
}

// Len returns the number of tombstones.
func (t *Tombstones) Len() int {
	if t == nil {
		return 0
	}
	return t.n
}

// Has reports whether meid has a tombstone.
func (t *Tombstones) Has(meid string) bool {
	if t == nil || len(meid) > MaxMEID {
		return false
	}
	k := keyOf(meid)
	_, ok := t.get(&k)
	return ok
}

// Digest returns the digest of all tombstones.
func (t *Tombstones) Digest() Digest {
	if t == nil {
		return Digest{}
	}
	return t.digest
}

// After returns the set updated for the change at the given log index. meids lists the MEIDs that the change touched,
// and the now parameter is the resulting map. A touched MEID gets a tombstone if it is missing from that map, and
// otherwise loses its tombstone.
func (t *Tombstones) After(index uint64, meids []string, now *MEIDMap) *Tombstones {
	e := t.edit()
	for _, meid := range meids {
		if _, exists := now.Owner(meid); exists {
			e.remove(meid)
		} else {
			e.add(meid, index)
		}
	}
	return e.commit()
}

// Restore returns t with more tombstones, as read from a snapshot.
func (t *Tombstones) Restore(all iter.Seq2[string, uint64]) *Tombstones {
	e := t.edit()
	for meid, index := range all {
		e.add(meid, index)
	}
	return e.commit()
}

// Prune returns t without the tombstones at or before index. The caller must ensure that every application has received
// those deletions.
func (t *Tombstones) Prune(index uint64) *Tombstones {
	e := t.edit()
	for meid, deleted := range t.All() {
		if deleted <= index {
			e.remove(meid)
		}
	}
	return e.commit()
}

// Since returns the MEIDs that were deleted after index, sorted.
func (t *Tombstones) Since(index uint64) []string {
	var meids []string
	for meid, deleted := range t.All() {
		if deleted > index {
			meids = append(meids, meid)
		}
	}
	slices.Sort(meids)
	return meids
}

// All yields MEIDs and deletion indexes in an order that depends only on the contents.
func (t *Tombstones) All() iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		if t == nil {
			return
		}
		for k, index := range hashedEntries(&t.hashed) {
			if !yield(k.String(), index) {
				return
			}
		}
	}
}

type tombstoneEdit struct {
	was     *Tombstones
	hash    *hashEdit[uint64]
	digest  Digest
	changed bool
}

func (t *Tombstones) edit() *tombstoneEdit {
	if t == nil {
		t = new(Tombstones)
	}
	return &tombstoneEdit{was: t, hash: newHashEdit(&t.hashed), digest: t.digest}
}

func (e *tombstoneEdit) add(meid string, index uint64) {
	if CheckMEID(meid) != nil {
		return // an invalid MEID cannot have been in a map
	}
	k := keyOf(meid)
	if old, had := e.hash.put(&k, k.hash(), index); had {
		e.digest = e.digest.Sub(hashTombstone(meid, old))
	}
	e.digest = e.digest.Add(hashTombstone(meid, index))
	e.changed = true
}

func (e *tombstoneEdit) remove(meid string) {
	if len(meid) > MaxMEID {
		return
	}
	k := keyOf(meid)
	if old, had := e.hash.drop(&k); had {
		e.digest = e.digest.Sub(hashTombstone(meid, old))
		e.changed = true
	}
}

func (e *tombstoneEdit) commit() *Tombstones {
	if !e.changed {
		return e.was
	}
	return &Tombstones{hashed: *e.hash.now, digest: e.digest}
}
