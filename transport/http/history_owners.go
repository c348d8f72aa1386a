package http

import (
	"slices"
	"sort"

	"floe/fsm"
)

// pastOwners tells which owner the RIC inventory gave an MEID at an earlier index. It reads each change of the history
// at most once, so the records of one response must share it.
type pastOwners struct {
	view    *fsm.View
	read    int                    // number of changes read, from the newest
	moves   map[string][]ownerMove // by MEID, newest first
	unknown []ownerMove            // changes that were too large to record, newest first
}

// ownerMove is a change of the inventory, with the owner before it.
type ownerMove struct {
	index uint64
	was   string
}

func newPastOwners(v *fsm.View) *pastOwners {
	return &pastOwners{view: v, moves: map[string][]ownerMove{}}
}

// at returns the owner at index. It returns "" if there was none, or if a later change was too large to record.
func (p *pastOwners) at(index uint64, meid string) string {
	if p.view.Routes.Facts.Empty() {
		return ""
	}
	p.readBackTo(index)
	move, moved := firstMoveAfter(p.moves[meid], index)
	gap, hasGap := firstMoveAfter(p.unknown, index)
	switch {
	case moved && (!hasGap || move.index <= gap.index):
		return move.was
	case hasGap:
		return ""
	}
	owner, _ := p.view.Routes.Facts.State().MEIDs.Owner(meid)
	return owner
}

func (p *pastOwners) readBackTo(index uint64) {
	later, _ := p.view.History.After(index)
	unread := later[:max(0, len(later)-p.read)]
	for _, c := range slices.Backward(unread) {
		for _, m := range c.MEIDs {
			if m.Derived {
				p.moves[m.MEID] = append(p.moves[m.MEID], ownerMove{index: c.Index, was: m.Was})
			}
		}
		if c.Kind == fsm.KindChangeFacts && c.Cut && c.NMEIDs > 0 {
			p.unknown = append(p.unknown, ownerMove{index: c.Index})
		}
	}
	p.read += len(unread)
}

func firstMoveAfter(newestFirst []ownerMove, index uint64) (move ownerMove, found bool) {
	later := sort.Search(len(newestFirst), func(i int) bool { return newestFirst[i].index <= index })
	if later == 0 {
		return ownerMove{}, false
	}
	return newestFirst[later-1], true
}
