package manager

import (
	"context"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/routing"
)

// edition is an immutable snapshot of everything that determines what apps are sent. Editions are compared by pointer.
type edition struct {
	version    uint64 // the table version, shown to users and committed in acknowledgements
	state      routing.State
	tombstones *routing.Tombstones
	rewriter   *rewriter
	senders    *senders
	mapOnly    bool // no routes were ever loaded, so apps keep their seed tables
}

// newEdition returns the edition for v. It returns old if nothing changed, and nil if there is no table yet.
func newEdition(old *edition, v *fsm.View, node string) *edition {
	if v.Routes.Version == 0 {
		return nil
	}
	e := &edition{
		version: v.TableVersion(), state: v.Routes.State(), tombstones: v.Routes.Gone,
		rewriter: newRewriter(v, node), mapOnly: v.Routes.MapOnly,
	}
	if old == nil {
		e.senders = newSenders(e.state.Table, v.Apps)
		return e
	}
	if e.rewriter.equal(old.rewriter) {
		e.rewriter = old.rewriter
	}
	e.senders = old.senders.update(e.state.Table, v.Apps)
	if e.version == old.version && e.state == old.state && e.rewriter == old.rewriter && e.senders == old.senders {
		return old
	}
	return e
}

// The interval between editions lies within these limits. Faster changes are combined.
const (
	minEditionInterval = 20 * time.Millisecond
	maxEditionInterval = time.Second
)

// follow updates the edition and the sessions whenever the state changes, until ctx is done.
func (m *Manager) follow(ctx context.Context) {
	last := &fsm.View{}
	for ctx.Err() == nil {
		changed := m.cfg.Group.Changed()
		began := time.Now()
		v := m.cfg.Group.View()
		old := m.edition.Load()
		e := newEdition(old, v, m.node)
		m.edition.Store(e)
		before, from := m.editionIndex.Swap(v.Index), m.lease.start()
		switch {
		case v.Index < before:
			m.lease.drop() // the replica was reset and is replaying the log
		case before < from && from <= v.Index:
			m.wakeAll() // the lease now covers the edition
		}
		if e != old || !samePlacement(last, v) {
			m.applyPlacement(v)
			m.resendAfterReturn(v, last.Distribution.Out)
		}
		last = v
		rest := never
		cached := m.cache.sweep(e, began)
		if cached || m.Stats().Sessions > 0 {
			rest = sweepEvery
		}
		// Wait twice as long as the work took, to limit the CPU that large tables use.
		wake.After(ctx, min(max(minEditionInterval, 2*time.Since(began)), maxEditionInterval))
		wake.After(ctx, rest, changed)
	}
}

// samePlacement reports whether nothing has changed that decides which node serves an app or needs a lease.
func samePlacement(old, v *fsm.View) bool {
	return old.Version == v.Version && sameSlice(old.Apps, v.Apps) && sameSlice(old.Servers, v.Servers) &&
		sameSlice(old.Members, v.Members) && sameSlice(old.Distribution.Out, v.Distribution.Out)
}

// applyPlacement starts the sessions that v assigns to this node, and wakes every goroutine that depends on v.
func (m *Manager) applyPlacement(v *fsm.View) {
	book := &addressBook{apps: v.Apps}
	if len(v.Apps) > 0 {
		book.homes = newHomes(v)
	}
	m.addresses.Store(book)
	m.leased.Store(needsLease(v, m.node))
	m.leaseWake.Notify()
	m.trackerWake.Notify()
	m.startSessions(v)
	m.wakeAll()
}

// sameSlice reports whether a and b are the same memory. The state copies a slice whenever it changes it.
func sameSlice[E any](a, b []E) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// startSessions ensures that each app assigned to this node has a session.
func (m *Manager) startSessions(v *fsm.View) {
	for _, a := range v.Apps {
		if a.Node == m.node {
			m.post(a.Name, nil)
		}
	}
}

// resendAfterReturn resends the full table to each app whose previous node was in out and is now back. A table that
// node sent before it died or was isolated may have arrived in the meantime.
func (m *Manager) resendAfterReturn(v *fsm.View, out []string) {
	for _, a := range v.Apps {
		if a.Node != m.node || v.Distribution.IsOut(a.Before) || !slices.Contains(out, a.Before) {
			continue
		}
		if d := m.driver(a.Name); d != nil {
			d.overwritten.Notify()
		}
	}
}

// encoder returns an encoder that omits the entries restricted to other apps known in e or in other.
func (e *edition) encoder(to audience, other *edition) *routing.Encoder {
	enc := &routing.Encoder{Groups: e.rewriter.groups}
	if !to.allEntries {
		enc.Other = func(s string) bool {
			return !slices.Contains(to.own, s) && (e.senders.known[s] || other != nil && other.senders.known[s])
		}
	}
	return enc
}

// changedKeys returns the keys whose encoded entries may differ from those in old.
func (e *edition) changedKeys(old *edition) []routing.Key {
	switch {
	case e.rewriter != old.rewriter:
		return union(old.state.Table.Keys(), e.state.Table.Keys())
	case e.senders.lostAny(old.senders):
		return union(routing.DiffTables(old.state.Table, e.state.Table), union(old.senders.keys, e.senders.keys))
	}
	return routing.DiffTables(old.state.Table, e.state.Table)
}

func union(a, b []routing.Key) []routing.Key {
	all := slices.Concat(a, b)
	slices.SortFunc(all, routing.Key.Compare)
	return slices.Compact(all)
}
