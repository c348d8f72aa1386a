package routing

import "math/bits"

// meidTracker detects MEIDs that appear more than once in a block. It is a hash set that stores each MEID's position
// instead of its text. A million MEIDs take 20 MB without pointers, and about one memory access each.
type meidTracker struct {
	lists []trackedRecord // one for each record so far
	slots []meidPosition
	used  int
}

// trackedRecord is an mme_ar or mme_del record.
type trackedRecord struct {
	owner string // empty for mme_del
	line  int
	meids []string
}

// meidPosition is the latest occurrence of an MEID: lists[list-1].meids[word]. The zero value marks a free slot.
type meidPosition struct{ hash, list, word uint32 }

// begin starts a new record.
func (n *meidTracker) begin(owner string, line int) {
	n.lists = append(n.lists, trackedRecord{owner: owner, line: line})
}

// add adds the last element of meids, which lists the MEIDs of the current record so far. It returns the record with
// the previous occurrence of that MEID, or nil.
func (n *meidTracker) add(meids []string) *trackedRecord {
	now := &n.lists[len(n.lists)-1]
	now.meids = meids
	if n.used+1 > len(n.slots)*2/3 {
		n.grow()
	}
	meid := meids[len(meids)-1]
	k := keyOf(meid)
	at := meidPosition{uint32(k.hash() >> 32), uint32(len(n.lists)), uint32(len(meids) - 1)}
	s := n.find(at.hash, meid)
	was := *s
	*s = at
	if was.list == 0 {
		n.used++
		return nil
	}
	return &n.lists[was.list-1]
}

// find returns the slot that holds meid, or the free slot where it would be inserted.
func (n *meidTracker) find(hash uint32, meid string) *meidPosition {
	for i := n.home(hash); ; {
		s := &n.slots[i]
		if s.list == 0 || s.hash == hash && n.lists[s.list-1].meids[s.word] == meid {
			return s
		}
		i++
		if i == len(n.slots) {
			i = 0
		}
	}
}

func (n *meidTracker) home(hash uint32) int {
	hi, _ := bits.Mul64(uint64(hash)<<32, uint64(len(n.slots)))
	return int(hi)
}

// grow doubles the number of slots. All entries are distinct, so it need not compare their texts.
func (n *meidTracker) grow() {
	old := n.slots
	n.slots = emptySlots[meidPosition](2*len(old) + 64)
	for _, s := range old {
		if s.list == 0 {
			continue
		}
		i := n.home(s.hash)
		for n.slots[i].list != 0 {
			i++
			if i == len(n.slots) {
				i = 0
			}
		}
		n.slots[i] = s
	}
}
