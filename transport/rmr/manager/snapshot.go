package manager

import (
	"context"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/routing"
)

// snapshot is an immutable copy of all the state that determines the text of a table. Snapshots are compared by
// pointer. They are unrelated to Raft snapshots.
type snapshot struct {
	version    uint64 // the table version, shown to users and committed in acknowledgements
	state      routing.State
	tombstones *routing.Tombstones
	rewriter   *rewriter
	senders    *senders
	peer       string // the peer address of this node, for table ids
	cluster    string // the clusterTag, for table ids
	mapOnly    bool   // no routes were ever loaded, or they are held back, so apps keep their seed tables
}

// newSnapshot returns the snapshot for v. It returns old if nothing changed, and nil if there is no table yet.
func newSnapshot(old *snapshot, v *fsm.View, node string) *snapshot {
	if v.Routes.Version == 0 {
		return nil
	}
	self, _ := v.Member(node)
	snap := &snapshot{
		version: v.TableVersion(), state: v.Routes.State(), tombstones: v.Routes.Gone,
		rewriter: newRewriter(v, node), mapOnly: v.Routes.MapOnly, peer: self.Address("peer"), cluster: clusterTag(v),
	}
	if old == nil {
		snap.senders = newSenders(snap.state.Table, v.Apps)
		return snap
	}
	if snap.rewriter.equal(old.rewriter) {
		snap.rewriter = old.rewriter
	}
	snap.senders = old.senders.update(snap.state.Table, v.Apps)
	if snap.version == old.version && snap.state == old.state && snap.peer == old.peer && snap.cluster == old.cluster &&
		snap.rewriter == old.rewriter && snap.senders == old.senders && snap.mapOnly == old.mapOnly {
		return old
	}
	return snap
}

// The interval between two snapshots lies within these limits. Changes that come faster are combined into one snapshot.
const (
	minSnapshotInterval = 20 * time.Millisecond
	maxSnapshotInterval = time.Second
)

// refreshSnapshot brings the snapshot up to the current view, and returns both. The snapshot is nil while there is
// no table to send.
func (m *Manager) refreshSnapshot() (*fsm.View, *snapshot) {
	m.refreshing.Lock()
	defer m.refreshing.Unlock()
	v := m.cfg.Cluster.View()
	served := v
	if m.cfg.AwaitedFile(v) != "" {
		served = v.WithOnlyMEIDs()
	}
	snap := newSnapshot(m.snapshot.Load(), served, m.node)
	m.snapshot.Store(snap)
	return v, snap
}

// follow updates the snapshot and the sessions whenever the state changes, until ctx is done.
func (m *Manager) follow(ctx context.Context) {
	last := &fsm.View{}
	var old *snapshot
	for ctx.Err() == nil {
		changed := m.cfg.Cluster.Changed()
		began := time.Now()
		v, snap := m.refreshSnapshot()
		before, from := m.snapshotIndex.Swap(v.Index), m.lease.state().startIndex
		switch {
		case v.Index < before:
			m.lease.drop() // the replica was reset and is replaying the log
		case before < from && from <= v.Index:
			m.wakeAll() // the lease now covers the snapshot
		}
		if all := snap != old || !sameNodes(last, v); all || !sameSlice(last.Apps, v.Apps) {
			m.applyPlacement(v)
			m.wakeIf(func(d *driver) bool { return all || d.concernedByApps(last, v) })
			m.resendAfterReturn(v, last.Distribution.Out)
		}
		m.noteUndeployed(last, v)
		for r := range m.ignoredRequests {
			m.serveIfKnown(v, r)
		}
		last, old = v, snap
		rest := idleWait
		cached := m.cache.sweep(snap, began)
		if cached || m.Stats().Sessions > 0 {
			rest = sweepEvery
		}
		// Wait twice as long as the work took, to limit the CPU that large tables use.
		wake.After(ctx, min(max(minSnapshotInterval, 2*time.Since(began)), maxSnapshotInterval))
		wake.After(ctx, rest, changed)
	}
}

// sameNodes reports whether old and v agree on everything but the apps that decides which node serves each app, and
// which nodes need a lease.
func sameNodes(old, v *fsm.View) bool {
	return sameSlice(old.Servers, v.Servers) &&
		sameSlice(old.Members, v.Members) && sameSlice(old.Distribution.Out, v.Distribution.Out)
}

// concernedByApps reports whether the session must see a change to the list of apps. Every registration and every
// acknowledgement changes that list. A session that is connected to a registered app depends only on that app's
// registration and assignment.
func (d *driver) concernedByApps(old, v *fsm.View) bool {
	was, _ := old.App(d.session.name)
	is, known := v.App(d.session.name)
	status := d.status.Load()
	reachesApp := status.connected && status.standIn == ""
	return !known || is.Dialed || !reachesApp || was.Serial != is.Serial || was.Assigned != is.Assigned
}

// applyPlacement starts the sessions that v assigns to this node, and wakes the goroutines that handle leases.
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

// resendAfterReturn resends the full table to each app whose previous node has just come back. wasOut lists the nodes
// that were marked as down in the previous view. The returning node may have sent a table before it died or was
// isolated, and that table may have reached the app only now.
func (m *Manager) resendAfterReturn(v *fsm.View, wasOut []string) {
	for _, a := range v.Apps {
		if a.Node != m.node || v.Distribution.IsOut(a.Before) || !slices.Contains(wasOut, a.Before) {
			continue
		}
		if d := m.driver(a.Name); d != nil {
			d.overwritten.Notify()
		}
	}
}

// encoder returns an encoder for the given audience. The encoder omits entries that are restricted to other registered
// apps. An app counts as registered if either snap or the optional second snapshot lists it.
func (snap *snapshot) encoder(to audience, other *snapshot) *routing.Encoder {
	enc := &routing.Encoder{Groups: snap.rewriter.groups}
	if !to.allEntries {
		enc.Other = func(s string) bool {
			return !slices.Contains(to.own, s) && (snap.senders.known[s] || other != nil && other.senders.known[s])
		}
	}
	return enc
}

// changedKeys returns the keys whose encoded entries may differ from those in old.
func (snap *snapshot) changedKeys(old *snapshot) []routing.Key {
	switch {
	case snap.rewriter != old.rewriter:
		return union(old.state.Table.Keys(), snap.state.Table.Keys())
	case snap.senders.lostAny(old.senders):
		return union(routing.DiffTables(old.state.Table, snap.state.Table), union(old.senders.keys, snap.senders.keys))
	}
	return routing.DiffTables(old.state.Table, snap.state.Table)
}

func union(a, b []routing.Key) []routing.Key {
	all := slices.Concat(a, b)
	slices.SortFunc(all, routing.Key.Compare)
	return slices.Compact(all)
}
