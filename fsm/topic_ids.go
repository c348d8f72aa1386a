package fsm

import (
	"encoding/binary"
	"slices"

	"floe/topics"
)

// A counter cannot keep topic ids unique: a recovery, a restore or a copy of a disk takes it back, and the state cannot
// tell that this has happened. From [Version7] on, ids therefore come from the random id of the request. They lie above
// those of the counter, and below 2^53, up to which JavaScript is exact.
const (
	lowestRandomID = 1 << 50
	randomIDBits   = 52
)

// firstTopicID returns the id of the first topic that a request creates, or 0 if the counter assigns it.
func firstTopicID(request RequestID, version uint32) topics.ID {
	random := binary.BigEndian.Uint64(request[8:]) >> (64 - randomIDBits)
	if version < Version7 || random == 0 {
		return 0
	}
	return topics.ID(lowestRandomID + random)
}

func (o CreateTopic) apply(d *draft) (Result, error) {
	mayReturn := d.reverting && d.Slice == nil // otherwise no revert could pass the removal of such a topic
	if err := d.CheckNotReserved(o.Name); err != nil && !mayReturn {
		return Result{}, err
	}
	if d.nextTopic == 0 {
		g, id, err := d.Graph.Create(o.Name)
		d.Graph = g
		return Result{Topic: id}, err
	}
	g, id, err := d.Graph.CreateFrom(o.Name, d.nextTopic)
	d.Graph = g
	d.nextTopic = id + 1
	return Result{Topic: id}, err
}

// destroyedIDs holds the ids of the topics that were destroyed last, oldest first. It is immutable, and consists of
// blocks so that an addition copies little. nil is empty.
type destroyedIDs struct {
	Full [][]topics.ID `codec:"f,omitempty"`
	Last []topics.ID   `codec:"l,omitempty"`
}

const (
	destroyedBlockSize = 64
	destroyedBlocks    = 512
)

func (d *destroyedIDs) with(id topics.ID) *destroyedIDs {
	if d == nil {
		return &destroyedIDs{Last: []topics.ID{id}}
	}
	if len(d.Last) < destroyedBlockSize {
		return &destroyedIDs{Full: d.Full, Last: slices.Concat(d.Last, []topics.ID{id})}
	}
	kept := d.Full[max(0, len(d.Full)+1-destroyedBlocks):]
	return &destroyedIDs{Full: append(slices.Clip(kept), d.Last), Last: []topics.ID{id}}
}

func (d *destroyedIDs) has(id topics.ID) bool {
	inBlock := func(block []topics.ID) bool { return slices.Contains(block, id) }
	return d != nil && (inBlock(d.Last) || slices.ContainsFunc(d.Full, inBlock))
}

// Destroyed reports whether the state has a record that the topic with that id was destroyed. A topic that is missing
// without one may have been lost in a recovery.
func (v *View) Destroyed(id topics.ID) bool {
	if v.destroyed.has(id) {
		return true
	}
	for _, c := range v.History.changes { // the only record from before version 7
		if slices.ContainsFunc(c.Topics, func(t TopicChange) bool { return t.ID == id && !t.Made }) {
			return true
		}
	}
	return false
}
