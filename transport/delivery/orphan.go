package delivery

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/delivery/internal/backlog"
)

// An orphan is a durable backlog that is set aside, because its receiver is gone although no user has removed it by name.
// It stays in the spool as it is, so setting it aside and replaying it take no room and repeat no event.

// fate is what becomes of the backlog of a receiver that is gone.
type fate int

const (
	discarded       fate = iota
	keptInSpareRoom      // floe has removed the receiver, so an unattended site must keep running
	keptWhole
)

// fate judges a backlog by the change that removed its receiver. cause is the result of goneFrom.
func (o *savedOwner) fate(cause error, past func() pastRemovals) fate {
	if !o.Durable {
		return discarded
	}
	if o.Orphan || errors.Is(cause, ErrOtherCluster) {
		return keptWhole
	}

	topic, to := o.recipient()
	by := past().links[o.Serial]
	isLink := o.Link || by != nil
	if !isLink {
		by = past().ofSubscription(topic, labelOf(to.Identity), o.Index)
	}
	if by == nil { // a change may be too large to list its receivers
		by = past().topics[o.Topic]
	}

	switch {
	case by == nil:
		return keptWhole
	case by.Kind.RemovesByName():
		return discarded
	case by.Kind != fsm.KindReap && by.Kind != fsm.KindEndSubscriptions:
		return keptWhole
	case !isLink && to.Identity.IsUUID(): // it cannot return
		return discarded
	}
	return keptInSpareRoom
}

// orphan is immutable, apart from its cursor and its marks.
type orphan struct {
	savedBacklog
	// fate applies when the orphan is settled. Until then, id is empty, and the cursor may still follow its topic's log.
	fate fate
	// id changes with the events.
	id    string
	marks *readMarks
}

func settledOrphan(s savedBacklog) *orphan {
	return &orphan{savedBacklog: s, fate: keptWhole, id: rand.Text(), marks: new(readMarks)}
}

func (o *orphan) isSettled() bool { return o.id != "" }

// orphanKey identifies the receiver of an orphan. Without a serial, it covers all receivers of one name.
type orphanKey struct {
	label  string
	link   bool
	serial uint64
}

// orphanage is a node's orphans.
type orphanage struct {
	list  []*orphan
	bytes int64 // the disk space of the settled ones
}

func cursorsOf(orphans []*orphan) (cursors []*backlog.Cursor) {
	for _, o := range orphans {
		cursors = append(cursors, o.cursor)
	}
	return cursors
}

func (b *Budget) setOrphans(list []*orphan) {
	settled := slices.DeleteFunc(slices.Clone(list), func(o *orphan) bool { return !o.isSettled() })
	b.orphans.Store(&orphanage{list, backlog.Footprint(cursorsOf(settled))})
}

// addOrphans needs h.mu.
func (h *Hub) addOrphans(added ...*orphan) {
	if len(added) > 0 {
		known := h.budget.orphans.Load()
		// Readers do not look beyond the length of their list, so this may share its array.
		h.budget.orphans.Store(&orphanage{append(known.list, added...), known.bytes})
		h.orphanWork.Notify()
	}
}

// unclaimed returns the backlogs that have no receiver: those that are not resumed, and orphans.
func (h *Hub) unclaimed() []*savedBacklog {
	h.mu.Lock() // a backlog that becomes an orphan is in neither list for a moment
	defer h.mu.Unlock()
	all := slices.Clone(h.budget.savedBacklogs())
	for _, o := range h.budget.orphans.Load().list {
		all = append(all, &o.savedBacklog)
	}
	return all
}

// OrphanedEvents counts the events of the backlogs that are set aside.
func (h *Hub) OrphanedEvents() (events int) {
	for _, o := range h.budget.orphans.Load().list {
		events += o.cursor.State().Events
	}
	return events
}

func (h *Hub) watchOrphans(ctx context.Context) {
	for wake.On(ctx, h.orphanWork) {
		h.settleOrphans(ctx, h.isRunning)
	}
}

// isRunning reports whether no hand-over is using the backlogs.
func (h *Hub) isRunning() bool { return h.paused.Load() == 0 }

// settleOrphans detaches the new orphans from their logs, and gives them their room. It leaves one orphan for each name.
// It does nothing unless allowed, which it calls under the hub's lock, returns true.
func (h *Hub) settleOrphans(ctx context.Context, allowed func() bool) {
	due := map[*orphan]bool{}
	for _, o := range h.budget.orphans.Load().list {
		if !o.isSettled() {
			due[o] = true
		}
	}
	if len(due) == 0 {
		return
	}
	// An orphan takes only synced events. After an error, no publisher gets a confirmation for the others.
	err := h.budget.store.Ticket().Wait(ctx)

	h.mu.Lock()
	defer h.mu.Unlock()
	if ctx.Err() != nil || errors.Is(err, backlog.ErrStopped) || h.suspended || h.stopped || !allowed() {
		return
	}
	var whole, limited, later []*orphan
	for _, o := range h.budget.orphans.Load().list {
		switch {
		case o.isSettled():
			whole = append(whole, o)
		case !due[o]:
			later = append(later, o)
		case o.fate == keptWhole:
			whole = append(whole, h.detach(o))
		default:
			limited = append(limited, h.detach(o))
		}
	}
	h.budget.setOrphans(whole)
	h.fitInSpareRoom(limited)
	h.budget.setOrphans(append(mergeOrphans(append(whole, limited...)), later...))
}

// detach returns an orphan's events as a saved backlog that is marked in the manifest.
func (h *Hub) detach(o *orphan) *orphan {
	owner := o.savedOwner
	owner.Orphan = true
	owner.Held = nil
	owner.Note = nil
	cursor := h.budget.store.NewSaved(owner.encode())
	cursor.Adopt(o.cursor)

	if events := cursor.State().Events; events > 0 {
		whose := owner.describe().party().resolve(h.cluster.View())
		h.log.Error("the backlog of a removed receiver is set aside", append(whose.logFields(), "events", events)...)
	}
	return settledOrphan(savedBacklog{owner, cursor})
}

// fitInSpareRoom drops the oldest events of new orphans, the same share of each, until the rest has room.
func (h *Hub) fitInSpareRoom(added []*orphan) {
	known, room := h.budget.orphans.Load(), max(0, h.budget.spareRoom())
	all := cursorsOf(slices.Concat(known.list, added))
	dropped := make([]int, len(added))
	for {
		needed := backlog.Footprint(all) - known.bytes
		if needed <= room {
			break
		}

		progress := false
		for i, o := range added {
			n := o.keepShare(float64(room) / float64(needed))
			dropped[i] += n
			progress = progress || n > 0
		}
		if !progress {
			break
		}
	}

	for i, o := range added {
		if dropped[i] > 0 {
			h.budget.losses.report(h.log, loss{kind: lostWithReceiver, from: o.describe().party(), events: dropped[i],
				cause: "floe has removed it, and failed events have used up their room in the spool; see floe failed list"})
		}
	}
}

// keepShare drops all but a fraction of the events, which is below 1, and returns their number.
func (o *orphan) keepShare(fraction float64) (dropped int) {
	keep := int(float64(o.cursor.State().Events) * fraction)
	if keep == 0 {
		return o.cursor.Clear()
	}
	return o.cursor.Trim(0, keep, 0)
}

// mergeOrphans closes the empty orphans, and gives the events of each to a later one of the same name.
func mergeOrphans(all []*orphan) (merged []*orphan) {
	index := map[orphanKey]int{}
	for _, o := range all {
		key := orphanKey{label: string(o.Label), link: o.Link}
		i, found := index[key]
		switch {
		case o.events() == 0:
			o.cursor.Close()
		case found:
			o.cursor.Adopt(merged[i].cursor)
			merged[i] = settledOrphan(o.savedBacklog)
		default:
			index[key] = len(merged)
			merged = append(merged, o)
		}
	}
	return merged
}

// recountOrphans follows a hand-over that has removed events from these cursors.
func (h *Hub) recountOrphans(removed map[*backlog.Cursor]int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var left []*orphan
	for _, o := range h.budget.orphans.Load().list {
		_, changed := removed[o.cursor]
		switch {
		case !changed || !o.isSettled():
			left = append(left, o)
		case o.events() == 0:
			o.cursor.Close()
		default:
			left = append(left, settledOrphan(o.savedBacklog))
		}
	}
	h.budget.setOrphans(left)
}

// describeOrphan returns the status line for an orphan.
func (h *Hub) describeOrphan(o *orphan) string {
	whose := o.describe().party().resolve(h.cluster.View())
	return fmt.Sprintf("%s was removed, and its backlog is set aside on node %s (%s); bring it back and deliver them with "+
		"floe failed replay, or delete them with floe failed discard", whose, h.config.Node, eventCount(o.events()))
}
