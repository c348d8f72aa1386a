package delivery

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery/internal/backlog"
)

// Parcel is consecutive events of one topic on their way from one node's backlogs to another's.
type Parcel struct {
	Cluster string
	Topic   topics.ID
	Events  []*Event
	// Times has the arrival time of each event in Unix nanoseconds, or is empty.
	Times  []int64
	Shares []Share
	// Durable is set if the receivers get the events at least once. Keep and Retry are then from their policy.
	Durable bool
	Keep    time.Duration
	Retry   time.Duration
	// Giver names the other node. Older has the serials of the receivers whose events here must wait for the giver's.
	// Only [Hub.Adopt] uses them.
	Giver string
	Older map[uint64]bool
}

// Share gives Events[From:To] of a [Parcel] to one subscriber or link.
type Share struct {
	Serial   uint64
	Label    []byte
	From, To int
	// NameSize, Index, Link and Orphan are as in savedOwner. Replayed is set if some of the events were replayed.
	NameSize               int
	Index                  uint64
	Link, Orphan, Replayed bool
}

// Pause gives senders no further events, and begins no removal, until resume is called. Events in flight may still be
// delivered or returned.
func (h *Hub) Pause() (resume func()) {
	h.paused.Add(1)
	return sync.OnceFunc(func() {
		if h.paused.Add(-1) == 0 {
			for _, r := range h.receivers() {
				r.wakeIfQueued()
			}
			h.orphanWork.Notify()
		}
	})
}

// Backlog counts the events of all subscribers and links, including saved ones that are not resumed, and orphans.
// Events in flight count as waiting if they can be handed over.
func (h *Hub) Backlog() (waiting, inFlight int) {
	for _, r := range h.receivers() {
		r.mu.Lock()
		if waiting += r.queue.Waiting(); r.targetCluster() != "" && !r.Durable() {
			waiting += r.queue.inFlight
		} else {
			inFlight += r.queue.inFlight
		}
		r.mu.Unlock()
	}
	for _, s := range h.unclaimed() {
		waiting, inFlight = waiting+s.cursor.State().Events, inFlight+len(s.Held)
	}
	return waiting, inFlight
}

// DurableBacklog counts the events of durable receivers, including those in flight, and estimates the size of one copy.
func (h *Hub) DurableBacklog() (events, bytes int) {
	largest := map[sourceGroup]int{}
	add := func(o savedOwner, s backlog.State, inFlight int) {
		events, largest[o.group()] = events+s.Events+inFlight, max(largest[o.group()], s.Bytes)
	}
	for _, s := range h.unclaimed() {
		if s.Durable {
			add(s.savedOwner, s.cursor.State(), 0)
		}
	}
	for _, r := range h.receivers() {
		if r.Durable() {
			r.mu.Lock()
			add(r.identify(), r.queue.read(), r.queue.inFlight)
			r.mu.Unlock()
		}
	}
	for _, size := range largest {
		bytes += size
	}
	return events, bytes
}

// sourceGroup identifies the receivers that share a log.
type sourceGroup struct {
	cluster string
	topic   topics.ID
	link    uint64
}

func (o savedOwner) group() sourceGroup {
	if o.Link {
		return sourceGroup{o.Cluster, o.Topic, o.Serial}
	}
	return sourceGroup{o.Cluster, o.Topic, 0}
}

// source is a backlog that has events to hand over.
type source struct {
	savedOwner
	receiver *Receiver // nil if the backlog is not resumed
}

// noteDoubts lets a link mark the events that its receiver may already have.
func (s source) noteDoubts(events []*Event) {
	if s.receiver == nil {
		return
	}
	if link, ok := s.receiver.sender.(interface{ NoteDoubts([]*Event) }); ok {
		link.NoteDoubts(events)
	}
}

// peeked is the result of a Peek.
type peeked struct {
	*backlog.Export
	sources map[*backlog.Cursor]source
}

// sources returns the durable backlogs, or the others if there are none.
func (h *Hub) sources() map[*backlog.Cursor]source {
	all := map[*backlog.Cursor]source{}
	for _, s := range h.unclaimed() {
		all[s.cursor] = source{savedOwner: s.savedOwner}
	}
	for _, r := range h.receivers() {
		if s, ok := r.sender.(recaller); ok {
			s.Recall()
		}
		r.mu.Lock()
		// A durable event in flight may have to be repeated, and the later ones must follow it.
		if mayReturn := r.Durable() && r.queue.inFlight > 0; r.queue.Waiting() > 0 && !mayReturn {
			all[r.queue.cursor] = source{r.identify(), r}
		}
		r.mu.Unlock()
	}
	durable := maps.Clone(all)
	if maps.DeleteFunc(durable, func(_ *backlog.Cursor, s source) bool { return !s.Durable }); len(durable) > 0 {
		return durable
	}
	return all
}

// Peek returns the oldest waiting events of a paused hub without removing them: about maxEvents for each topic or link,
// and about maxBytes in all. A receiver gets its shares in the order of the parcels. Either all of those are durable or
// none. The result is empty only if no event can be moved.
func (h *Hub) Peek(ctx context.Context, maxEvents, maxBytes int) (parcels []Parcel, err error) {
	h.peeked.Store(nil)
	h.released.Store(nil)
	h.closeEmptySaved()
	h.settleOrphans(ctx, func() bool { return true })
	p := &peeked{h.budget.store.NewExport(maxBytes), h.sources()}
	groups := map[sourceGroup][]*backlog.Cursor{}
	for c, s := range p.sources {
		groups[s.group()] = append(groups[s.group()], c)
	}
	for g, cursors := range groups {
		runs, err := p.Add(ctx, cursors, maxEvents)
		if err != nil {
			return nil, err
		}
		for _, run := range runs {
			parcel := Parcel{Cluster: g.cluster, Topic: g.topic}
			for _, e := range run.Entries {
				parcel.Events, parcel.Times = append(parcel.Events, (*Event)(e.Event)), append(parcel.Times, e.At+h.budget.store.Correction())
			}
			for _, share := range run.Shares {
				s := p.sources[share.Cursor]
				parcel.Durable, parcel.Keep = s.Durable, max(parcel.Keep, s.Keep)
				parcel.Retry = max(parcel.Retry, s.Retry)
				parcel.Shares = append(parcel.Shares, Share{
					Serial: s.Serial, Label: s.Label, From: share.From, To: share.To, NameSize: s.NameSize, Index: s.Index,
					Link: s.Link, Orphan: s.Orphan, Replayed: s.ReplayedUntil >= run.Entries[share.From].At,
				})
			}
			h.addNotes(parcel.Events, p.sources[cursors[0]].Target)
			p.sources[cursors[0]].noteDoubts(parcel.Events)
			parcels = append(parcels, parcel)
		}
	}
	if h.peeked.Store(p); len(parcels) == 0 {
		err = h.Release(ctx) // any events that remain are corrupt
	}
	return parcels, err
}

// addNotes gives the events for another cluster this node's note, unless they have that of an earlier giver.
func (h *Hub) addNotes(events []*Event, cluster string) {
	if cluster == "" {
		return
	}
	note := h.config.Opener.HandoverNote(cluster)
	for i, ev := range events {
		if _, earlier := ev.Split(); earlier == nil {
			events[i] = ev.WithNote(note)
		}
	}
}

// Release removes the events of the last [Hub.Peek] from their backlogs, so that no crash brings them back. They count
// as delivered. After an error they all stay, and the caller may peek again. Durable events must have been adopted first.
func (h *Hub) Release(ctx context.Context) error {
	p := h.peeked.Swap(nil)
	if p == nil || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), errors.New("no events were peeked"))
	}
	removed, err := p.Remove()
	for c, n := range removed {
		if r := p.sources[c].receiver; r != nil {
			r.mu.Lock()
			r.queue.outcomes.Delivered += uint64(n)
			r.Acked(n)
			r.mu.Unlock()
		}
	}
	if err == nil {
		h.released.Store(p)
		h.recountOrphans(removed)
	}
	return err
}

// PutBack returns the events of the last [Hub.Release] to the front of their backlogs, because no other node took them.
// They count as offered again. It does nothing after another [Hub.Peek].
func (h *Hub) PutBack() {
	if p := h.released.Swap(nil); p != nil {
		p.PutBack()
	}
}

// closeEmptySaved forgets the saved backlogs that were handed over completely.
func (h *Hub) closeEmptySaved() {
	h.mu.Lock()
	defer h.mu.Unlock()
	var left []*savedBacklog
	for _, s := range h.budget.savedBacklogs() {
		if s.events() > 0 {
			left = append(left, s)
		} else {
			s.cursor.Close()
		}
	}
	h.budget.setSaved(left)
}

// Adopt adds the parcels of another node to the backlogs of their receivers, and returns once they would survive a
// crash. If the spool is off or fails, they wait in memory. The view must be current: gone counts the events that were
// discarded because it lacks their receivers, and not those that were set aside. After an error, nothing was added.
//
// Durable parcels fail instead of waiting in memory, and may be delivered even after an error.
func (h *Hub) Adopt(ctx context.Context, parcels []Parcel) (gone int, err error) {
	if slices.ContainsFunc(parcels, Parcel.malformed) {
		return 0, errors.New("malformed parcel of events")
	}
	h.sweep()
	h.mu.Lock()
	if h.stopped || h.suspended || ctx.Err() != nil {
		h.mu.Unlock()
		return 0, cmp.Or(ctx.Err(), errors.New("the node is stopping"))
	}
	v, now := h.view(), h.budget.Now()
	runs := make([]backlog.Run, len(parcels))
	past, orphans := removalsAfter(v, 0), map[orphanKey]*orphan{}
	for i, p := range parcels {
		runs[i].Entries, runs[i].Source = p.entries(now, h.budget.store.Correction()), p.Giver
		for _, share := range p.Shares {
			cursor := h.cursorFor(v, p, share, past, orphans)
			if cursor == nil {
				gone += share.To - share.From
				continue
			}
			runs[i].Shares = append(runs[i].Shares, backlog.Share{
				Cursor: cursor, From: share.From, To: share.To, Older: p.Older[share.Serial],
			})
		}
	}
	h.adoptions++
	defer h.endAdoption()
	defer func() { // only now, because an orphan without events is closed
		h.mu.Lock()
		defer h.mu.Unlock()
		h.addOrphans(slices.Collect(maps.Values(orphans))...)
	}()
	h.mu.Unlock()
	if slices.ContainsFunc(parcels, func(p Parcel) bool { return p.Durable }) {
		return gone, h.budget.store.ImportDurable(runs)
	}
	h.budget.store.Import(runs)
	return gone, nil
}

// cursorFor returns the backlog that takes a share: that of its receiver, or an orphan that it adds to orphans. If there is
// neither, it reports the events as discarded and returns nil. h.mu must be held.
func (h *Hub) cursorFor(v *fsm.View, p Parcel, share Share, past func() pastRemovals, orphans map[orphanKey]*orphan) *backlog.Cursor {
	owner := savedOwner{Cluster: p.Cluster, Topic: p.Topic, Serial: share.Serial, Label: share.Label, NameSize: share.NameSize,
		Index: share.Index, Link: share.Link, Durable: p.Durable, Keep: p.Keep, Retry: p.Retry, Orphan: share.Orphan}
	if r := h.find(v, &owner); r != nil {
		if p.Durable {
			r.inheritDurable(p.Keep, p.Retry)
		}
		if share.Replayed {
			r.noteReplay(h.budget.Now())
		}
		return r.queue.cursor
	}

	cause := cmp.Or(owner.goneFrom(v), ErrReceiverGone)
	fate := owner.fate(cause, past)
	if fate == discarded {
		h.discardUnqueued(&owner, share.To-share.From, cause)
		return nil
	}
	owner.Link = owner.Link || past().links[owner.Serial] != nil // a spool of v0.4.0 does not say so
	key := orphanKey{string(owner.Label), owner.Link, owner.Serial}
	if orphans[key] == nil {
		orphans[key] = &orphan{savedBacklog: savedBacklog{owner, h.budget.store.NewSaved(owner.encode())}, fate: fate}
	}
	return orphans[key].cursor
}

func (p Parcel) malformed() bool {
	outside := func(s Share) bool { return s.From < 0 || s.From >= s.To || s.To > len(p.Events) }
	badTimes := len(p.Times) > 0 && len(p.Times) != len(p.Events)
	return badTimes || slices.Contains(p.Events, nil) || slices.ContainsFunc(p.Shares, outside)
}

func (p Parcel) entries(now, correction int64) []backlog.Entry {
	entries := make([]backlog.Entry, len(p.Events))
	for i, ev := range p.Events {
		if entries[i] = (backlog.Entry{Event: ev.core(), At: now}); len(p.Times) > 0 {
			entries[i].At = min(now, p.Times[i]-correction) // the other node's clock may be ahead
		}
	}
	return entries
}
