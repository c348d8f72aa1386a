package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/cluster/internal/replica"
	"floe/cluster/wake"
)

// compareEvery is how often a node compares.
const compareEvery = 5 * time.Second

// compare checks after changes whether the voters came to the same state at the
// same index as this node, and whether all keep up.
func (h *half) compare(ctx context.Context) {
	n := h.n
	var l laggards
	var previous uint64 // the index at the last round
	defer n.problems.set("behind", "")
	for wake.After(ctx, compareEvery) {
		changed := n.Changed()
		index := n.View().Index
		ids := h.comparedWith(previous)
		infos := n.askAround(ctx, ids)
		if h.compareAll(infos) {
			return
		}
		applied := map[string]uint64{}
		for id, info := range infos {
			applied[id] = info.Applied
		}
		behind, lag := l.see(time.Now(), applied)
		n.problems.set("behind", describeBehind(behind))
		if !lag && len(infos) == len(ids) && index == previous {
			wake.On(ctx, changed)
		}
		previous = index
	}
}

// comparedWith returns this node and the voters. The leader adds the non-voters
// that have not acknowledged an index.
func (h *half) comparedWith(index uint64) (ids []string) {
	for _, s := range h.n.View().Servers {
		if seen, _ := h.n.witness.Of(s.ID); s.Voter || s.ID == h.n.id || h.leads() && seen.Index < index {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

func describeBehind(ids []string) string {
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf("can't catch up, lacks changes of %v ago and more: node %s", behindAfter, strings.Join(ids, ", node "))
}

// compareAll compares the states, and tells whether this node has to stop. A
// node that differs stops its raft half: it must not lead, answer or make
// snapshots of a state that is wrong.
func (h *half) compareAll(infos map[string]nodeInfo) (stop bool) {
	n := h.n
	others := map[string][]replica.Mark{}
	for id, info := range infos {
		if id != n.id && !info.Halted { // older releases note digests beyond a halt
			others[id] = info.Marks
		}
	}
	d := replica.Differs(n.marks.List(), others, n.id, h.voters())
	if d == nil {
		n.problems.set("digest", "")
		return false
	}
	n.problems.set("digest", fmt.Sprintf("node %s, data directory %s: %s", n.id, n.cfg.DataDir, d))
	if d.Wrong {
		n.diverged.Store(d)
		h.finish()
	}
	return d.Wrong
}

// behindAfter is after how long a change that a node lacks is a problem.
const behindAfter = 30 * time.Second

// laggards finds nodes that can't catch up: those that lack what another had
// behindAfter ago. How many entries that is does not matter.
type laggards struct {
	looks []look // oldest first; the first is at least behindAfter old, once there is one
}

// look is how far the foremost node was.
type look struct {
	at    time.Time
	index uint64
}

// see takes in how far all nodes are that answer, and returns those that are
// behind, by id. lag tells whether any of them lacks anything now.
func (l *laggards) see(now time.Time, applied map[string]uint64) (behind []string, lag bool) {
	foremost := uint64(0)
	for _, index := range applied {
		foremost = max(foremost, index)
	}
	l.looks = append(l.looks, look{now, foremost})
	for len(l.looks) > 1 && now.Sub(l.looks[1].at) >= behindAfter {
		l.looks = l.looks[1:]
	}
	old := l.looks[0]
	for _, id := range slices.Sorted(maps.Keys(applied)) {
		lag = lag || applied[id] < foremost
		if now.Sub(old.at) >= behindAfter && applied[id] < old.index {
			behind = append(behind, id)
		}
	}
	return behind, lag
}
