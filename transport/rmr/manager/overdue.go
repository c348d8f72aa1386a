package manager

import (
	"context"
	"errors"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

// A renewal can be late because its node, or the leader, is merely slow. Moving the apps would then add to the load. So
// the leader asks a node before it marks that node out.

const (
	// askTime is how long the node has to respond. The leader asks that long before the lease expires, so that asking does
	// not delay a failover.
	askTime = 250 * time.Millisecond
	// maxExtensions limits the lease periods that a node gains by responding. Without a renewal it cannot push changes.
	maxExtensions = 4
)

var errNotServing = errors.New("this node does not serve apps under that leader")

// handleServes handles servesMethod.
func (m *Manager) handleServes(_ context.Context, from string, _ []byte) ([]byte, error) {
	if !m.lease.wanted() || m.cfg.Cluster.LeaderID() != from {
		return nil, errNotServing
	}
	return nil, nil
}

// askOverdue asks the nodes whose leases are about to expire, and gives those that still serve another period. If one
// does not, askOverdue returns once its lease has expired.
func (m *Manager) askOverdue(ctx context.Context, regular, leaderOwn time.Duration) {
	v, deadline := m.cfg.Cluster.View(), time.Now().Add(askTime)
	limit, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	var asking sync.WaitGroup
	for node, expiry := range m.tracker.expiringBy(v, deadline, regular, leaderOwn) {
		asking.Go(func() {
			if m.serves(limit, node) {
				m.tracker.extend(node, time.Now())
				return
			}
			wake.After(ctx, time.Until(expiry)+time.Millisecond)
		})
	}
	asking.Wait()
	m.tracker.recordAsked(deadline)
}

func (m *Manager) serves(ctx context.Context, node string) bool {
	_, err := m.cfg.Cluster.Call(ctx, node, servesMethod, nil)
	return err == nil
}

// expiringBy returns the serving members whose leases expire by the deadline, with the times.
func (t *leaseTracker) expiringBy(v *fsm.View, deadline time.Time, regular, leaderOwn time.Duration) map[string]time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	expiring := map[string]time.Time{}
	for _, s := range v.Servers {
		if t.leadingSince.IsZero() || t.exempt[s.ID] || t.resigned[s.ID] || v.Distribution.IsOut(s.ID) {
			continue
		}
		if end := t.expiry(s.ID, regular+extraWait(v, s.ID), leaderOwn); !end.After(deadline) {
			expiring[s.ID] = end
		}
	}
	return expiring
}

// extend gives a node a full period to renew its lease, unless it has had too many.
func (t *leaseTracker) extend(node string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.extensions[node] < maxExtensions {
		t.extensions[node]++
		t.neededSince[node] = now
	}
}

func (t *leaseTracker) recordAsked(deadline time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.askedUpTo = latest(t.askedUpTo, deadline)
}
