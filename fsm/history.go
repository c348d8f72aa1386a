package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// Limits of the history. All nodes must evict the same changes, so the limits can change only with the cluster version.
const (
	// MaxChanges is the maximum number of changes in the history.
	MaxChanges = 10_000
	// maxHistory is the maximum total size of the changes, in bytes.
	maxHistory = 8 << 20
	// maxChange is the maximum size of the details of one change, in bytes.
	maxChange = 512 << 10
)

// History lists the recent changes to the state: those to the graph, routes, MEIDs and membership, and any other change
// that a client requested. A History is immutable, and the zero value is empty. It is not part of the digest or of
// backups.
type History struct {
	changes []*Change
	bytes   int
	floor   uint64
}

// Floor returns the index after which the history is complete.
func (h History) Floor() uint64 { return h.floor }

// Len returns the number of changes.
func (h History) Len() int { return len(h.changes) }

// After returns the changes after index, oldest first, and whether the list is complete. The caller must not modify the
// slice.
func (h History) After(index uint64) (changes []*Change, complete bool) {
	i, _ := slices.BinarySearchFunc(h.changes, index+1, func(c *Change, x uint64) int { return cmp.Compare(c.Index, x) })
	return h.changes[i:], index >= h.floor
}

// Last returns the index of the last change to the graph or routes, or Floor if the history has none.
func (h History) Last() uint64 {
	for i := len(h.changes) - 1; i >= 0; i-- {
		if h.changes[i].OfContent() {
			return h.changes[i].Index
		}
	}
	return h.floor
}

// with returns the history with c appended, evicting the oldest changes if necessary. It appends to an array that older
// histories share beyond their length, so only the goroutine that applies the log may call it.
func (h History) with(c *Change) History {
	h.changes = append(h.changes, c)
	h.bytes += c.size()
	for len(h.changes) > MaxChanges || h.bytes > maxHistory {
		h.bytes -= h.changes[0].size()
		h.floor = h.changes[0].Index
		h.changes = h.changes[1:]
	}
	return h
}

// decodeHistory decodes a history of count changes.
func decodeHistory(dec *codec.Decoder, count int, floor uint64) (History, error) {
	h := History{floor: floor}
	last := floor
	for range count {
		c := new(Change)
		if err := dec.Decode(c); err != nil {
			return History{}, err
		}
		if c.Index <= last {
			return History{}, fmt.Errorf("change %d comes after %d", c.Index, last)
		}
		last = c.Index
		h = h.with(c)
	}
	return h, nil
}
