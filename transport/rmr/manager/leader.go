package manager

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

// leaseTracker is the leader's record of lease renewals, from which it decides which nodes are alive.
type leaseTracker struct {
	mu           sync.Mutex
	leadingSince time.Time // zero while this node is not the leader
	term         uint64    // the term in which this node leads
	renewedAt    map[string]time.Time
	firstSeen    map[string]time.Time // when each node was first seen in the cluster
	resigned     map[string]bool
	exempt       map[string]bool      // nodes that needed no lease at the last check
	neededSince  map[string]time.Time // when each node last stopped being exempt, or got an extension
	extensions   map[string]int       // since each node's last renewal
	askedUpTo    time.Time            // unless it is zero, nodes whose leases expire later have not been asked
	nextExpiry   time.Time            // the earliest lease expiry, as of the last check

	lastLeader   string    // the leader at the last check
	formerLeader string    // the leader just before this node, or "" if unknown
	formerSince  time.Time // when formerLeader took over; leases from earlier leaders began before then
}

func newLeaseTracker() *leaseTracker {
	return &leaseTracker{
		renewedAt: map[string]time.Time{}, firstSeen: map[string]time.Time{},
		resigned: map[string]bool{}, exempt: map[string]bool{}, neededSince: map[string]time.Time{},
		extensions: map[string]int{},
	}
}

var errNotLeader = errors.New("this node is not the leader")

// handleRenew grants a lease. It first records the renewal, and then verifies that this node is still the leader. This
// order guarantees that any later leader takes over after the lease began. A new leader waits one full lease period
// before it reassigns apps, so this lease has expired by then.
func (m *Manager) handleRenew(ctx context.Context, from string, _ []byte) ([]byte, error) {
	if !m.cfg.Cluster.IsLeader() {
		return nil, errNotLeader
	}
	if !isServer(m.cfg.Cluster.View(), from) {
		return nil, fmt.Errorf("node %s is not in the cluster", from)
	}
	m.tracker.recordRenewal(from, time.Now())
	if m.cfg.Cluster.View().Distribution.IsOut(from) {
		m.trackerWake.Notify()
	}
	v, err := m.cfg.Cluster.Read(ctx)
	if err != nil {
		return nil, err
	}
	if !m.cfg.Cluster.IsLeader() { // a new leader may have served the read
		return nil, errNotLeader
	}
	return binary.BigEndian.AppendUint64(nil, v.Index), nil
}

// handleResign handles resignMethod: it reassigns the caller's apps at once.
func (m *Manager) handleResign(ctx context.Context, from string, _ []byte) ([]byte, error) {
	if !m.cfg.Cluster.IsLeader() {
		return nil, errNotLeader
	}
	m.tracker.recordResignation(from)
	defer m.trackerWake.Notify() // watchLeases retries if this fails
	return nil, m.assign(ctx)
}

func isServer(v *fsm.View, node string) bool {
	return slices.ContainsFunc(v.Servers, func(s fsm.Server) bool { return s.ID == node })
}

func (t *leaseTracker) recordRenewal(node string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.renewedAt[node] = now
	delete(t.extensions, node)
	delete(t.resigned, node)
}

func (t *leaseTracker) recordResignation(node string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.resigned[node] = true
}

// watchLeases reassigns the apps of dead nodes while this node is the leader.
func (m *Manager) watchLeases(ctx context.Context) {
	for ctx.Err() == nil {
		changed := m.cfg.Cluster.LeaderChanged()
		leader, isLeader := m.cfg.Cluster.LeaderID(), m.cfg.Cluster.IsLeader()
		m.tracker.observeLeader(leader, m.node, time.Now())
		m.tracker.setLeading(isLeader, time.Now())
		if err := m.assign(ctx); err != nil && ctx.Err() == nil {
			m.warnings.Warn("cannot reassign the apps of dead nodes", "error", err)
		}
		if !isLeader && leader != m.node {
			wake.After(ctx, idleWait, changed)
			continue
		}
		wake.After(ctx, m.cfg.Lease/12, changed)
		select {
		case <-time.After(m.tracker.untilNext() - askTime):
		case <-m.trackerWake:
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// untilNext returns the time until the earliest lease expires, or 0 if a check is due. It is never negative: the time
// until an unset expiry is the lowest duration, from which a subtraction would overflow.
func (t *leaseTracker) untilNext() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(time.Until(t.nextExpiry), 0)
}

// observeLeader records the current leader, which is "" during an election.
func (t *leaseTracker) observeLeader(leader, self string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case leader == t.lastLeader:
	case leader != "" && leader != self:
		t.formerLeader, t.formerSince = leader, now
	case t.lastLeader == self:
		t.formerLeader = ""
	}
	t.lastLeader = leader
}

func (t *leaseTracker) setLeading(isLeader bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !isLeader:
		// Forget the resignations, because those nodes may resume serving under the next leader.
		if !t.leadingSince.IsZero() {
			clear(t.resigned)
		}
		t.leadingSince, t.nextExpiry = time.Time{}, time.Time{}
		clear(t.exempt)
		clear(t.extensions)
	case t.leadingSince.IsZero():
		t.leadingSince = now
	}
}

// assign commits the changes that plan finds: the nodes that have gone down ("out") or come back ("in"), and new nodes
// for the apps of dead nodes.
func (m *Manager) assign(ctx context.Context) error {
	term := m.cfg.Cluster.Term()
	if !m.cfg.Cluster.IsLeader() {
		return nil
	}
	m.tracker.enterTerm(term, time.Now())
	regular, leaderOwn := withMargin(m.cfg.Lease), withMargin(m.cfg.ownLease())
	m.askOverdue(ctx, regular, leaderOwn)
	v := m.cfg.Cluster.View()
	op := m.tracker.plan(v, time.Now(), regular, leaderOwn)
	if len(op.Out)+len(op.In)+len(op.Assign) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if _, err := m.cfg.Cluster.ProposeInTerm(ctx, term, op, origin); err != nil {
		return err
	}
	m.log.Info("nodes that serve apps", "out", op.Out, "back", op.In, "apps moved", len(op.Assign))
	return nil
}

// plan returns the nodes to mark as down or as back, and the apps to move. A regular lease expires after the duration
// regular. A lease that a leader granted to itself expires after leaderOwn.
func (t *leaseTracker) plan(v *fsm.View, now time.Time, regular, leaderOwn time.Duration) fsm.SetServing {
	t.mu.Lock()
	defer t.mu.Unlock()
	var op fsm.SetServing
	if t.leadingSince.IsZero() {
		return op
	}
	t.updateNodes(v, now)
	t.updateExempt(v, now)
	t.nextExpiry = now.Add(idleWait)
	alive := map[string]bool{}
	for node := range t.firstSeen {
		end := t.expiry(node, regular+extraWait(v, node), leaderOwn)
		asked := t.askedUpTo.IsZero() || !end.After(t.askedUpTo)
		expired := !t.exempt[node] && now.After(end) && asked
		alive[node] = !t.resigned[node] && !expired
		if alive[node] && !t.exempt[node] && end.Before(t.nextExpiry) {
			t.nextExpiry = end
		}
	}
	dead := func(node string) bool { return !alive[node] }
	for _, s := range v.Servers {
		if dead(s.ID) && !v.Distribution.IsOut(s.ID) {
			op.Out = append(op.Out, s.ID)
		}
	}
	for _, node := range v.Distribution.Out {
		// Tables are built from the member records, so a removed node keeps its mark until its record is gone too.
		_, recorded := v.Member(node)
		gone := t.firstSeen[node].IsZero() && !recorded
		back := !dead(node) && now.Sub(t.renewedAt[node]) <= regular
		if gone || back {
			op.In = append(op.In, node)
		}
	}
	op.Assign = assignments(v, dead)
	if len(op.Out)+len(op.In)+len(op.Assign) > 0 {
		t.nextExpiry = now // check again at once, because the commit may fail
	}
	return op
}

// expiry returns when a node's lease expires unless it is renewed.
func (t *leaseTracker) expiry(node string, regular, leaderOwn time.Duration) time.Time {
	last := latest(t.renewedAt[node], t.neededSince[node])
	if node == t.formerLeader {
		return latest(t.leadingSince.Add(leaderOwn), latest(t.formerSince, last).Add(regular))
	}
	return latest(t.leadingSince, t.firstSeen[node], last).Add(regular)
}

// updateExempt records which nodes need no lease. When a node starts to need a lease, it gets a full lease period to
// request one.
func (t *leaseTracker) updateExempt(v *fsm.View, now time.Time) {
	holders := leaseholders(v)
	for node := range t.firstSeen {
		if t.exempt[node] && holders[node] {
			t.neededSince[node] = now
		}
		t.exempt[node] = !holders[node]
	}
}

// updateNodes tracks the nodes that are in the cluster. A removed node stays tracked while it has apps, because it may
// still be pushing until its lease expires.
func (t *leaseTracker) updateNodes(v *fsm.View, now time.Time) {
	inCluster := map[string]bool{}
	for _, s := range v.Servers {
		inCluster[s.ID] = true
		if t.firstSeen[s.ID].IsZero() {
			t.firstSeen[s.ID] = now
		}
	}
	for _, a := range v.Apps {
		if a.Node != "" && !inCluster[a.Node] && t.firstSeen[a.Node].IsZero() {
			t.firstSeen[a.Node] = now
		}
	}
	for node := range t.firstSeen {
		if !inCluster[node] && !slices.ContainsFunc(v.Apps, func(a fsm.App) bool { return a.Node == node }) {
			delete(t.firstSeen, node)
			delete(t.renewedAt, node)
			delete(t.resigned, node)
			delete(t.exempt, node)
			delete(t.neededSince, node)
			delete(t.extensions, node)
		}
	}
}

// assignments moves each app of a dead node to its home node, or else to the live voter with the fewest apps.
func assignments(v *fsm.View, dead func(string) bool) []fsm.Assignment {
	var orphans []fsm.App
	load := map[string]int{}
	for _, a := range v.Apps {
		if load[a.Node]++; dead(a.Node) {
			orphans = append(orphans, a)
		}
	}
	nodes := candidates(v, dead)
	if len(orphans) == 0 || len(nodes) == 0 {
		return nil
	}
	var out []fsm.Assignment
	homes, nodes := newHomes(v), preferVoters(v, nodes)
	for _, a := range orphans {
		to := homes.of(a)
		if dead(to) {
			to = slices.MinFunc(nodes, func(a, b string) int { return load[a] - load[b] })
		}
		load[to]++
		out = append(out, fsm.Assignment{Name: a.Name, Serial: a.Serial, Node: to})
	}
	return out
}

// candidates returns the live nodes that have a route manager listener, or all live nodes if none has one.
func candidates(v *fsm.View, dead func(string) bool) []string {
	var all, listening []string
	for _, s := range v.Servers {
		if dead(s.ID) {
			continue
		}
		all = append(all, s.ID)
		if member, _ := v.Member(s.ID); member.Address(Listener) != "" {
			listening = append(listening, s.ID)
		}
	}
	if len(listening) > 0 {
		return listening
	}
	return all
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// enterTerm records the term in which this node leads. If the term has changed, all leases are treated as renewed now,
// because another node may have been the leader in between and granted leases.
func (t *leaseTracker) enterTerm(term uint64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if term != t.term && !t.leadingSince.IsZero() {
		t.leadingSince = now
		clear(t.resigned)
	}
	t.term = term
}
