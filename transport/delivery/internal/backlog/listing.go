package backlog

// listing is a cursor's relation to the manifest. The keeper decides whether the cursor is behind and so needs an entry,
// and the committer follows:
//
//	            falls behind            a commit begins
//	unlisted ---------------> entering ----------------> listed
//	   ^  ^                      |                       |   ^
//	   |  +----------------------+            catches up |   | falls behind
//	   |         catches up                              v   |
//	   +----------------------------------------------- leaving
//	                    a commit has ended
//
// An entry counts from the beginning of the commit that adds it to the end of the one that removes it, because a crash
// in between may leave either manifest. A durable cursor keeps its entry, and so alternates between listed and leaving.
type listing uint8

const (
	unlisted listing = iota // it keeps up, and takes events freely
	entering                // it is behind, and has no entry yet
	listed                  // it is behind, and takes events only within its reservation
	leaving                 // it keeps up again, but still needs reservations
)

// behind reports whether the cursor's events belong on disk and in the manifest.
func (l listing) behind() bool { return l == entering || l == listed }

// hasEntry reports whether the manifest on disk may list the cursor.
func (l listing) hasEntry() bool { return l == listed || l == leaving }

func (l *listing) setBehind(behind bool) { *l = listingOf(behind, l.hasEntry()) }

func (l *listing) setEntry(hasEntry bool) { *l = listingOf(l.behind(), hasEntry) }

func listingOf(behind, hasEntry bool) listing {
	switch {
	case behind && hasEntry:
		return listed
	case behind:
		return entering
	case hasEntry:
		return leaving
	}
	return unlisted
}

// manifestEntry is what a cursor knows about its entry.
type manifestEntry struct {
	listing
	entryOutdated bool     // in more than its position
	savesOwner    bool     // the entry stays even without events
	replaces      []uint64 // entries of an earlier process that have become part of it
	adopted       uint64   // counts those changes, each of which voids a pending reservation
}
