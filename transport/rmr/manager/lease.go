package manager

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

// Methods that nodes call on each other.
const (
	renewMethod  = "rtg.renew"   // to the leader: renew my lease; returns the leader's applied index
	resignMethod = "rtg.resign"  // to the leader: I have stopped pushing
	servesMethod = "rtg.serves"  // from the leader: fail unless you still serve your apps
	resendMethod = "rtg.again"   // to an app's node: send the app the full table
	awaitMethod  = "rtg.await"   // to an app's node: return once the app has acknowledged this version
	batchMethod  = "apps.update" // to the leader: commit this batch with yours
	modeMethod   = "rtg.mode"    // to any node: return the last switch of standby mode in your replica
	reachMethod  = "rtg.reach"   // to any node: fail unless you can connect to this app
	appsMethod   = "rtg.apps"    // to any node: return the status of your apps
)

// lease is this node's permission to push unsolicited tables.
type lease struct {
	mu           sync.Mutex
	until        time.Time
	startIndex   uint64 // the leader's applied index when the lease began
	renewedIndex uint64 // the leader's applied index at the last renewal
	declined     bool   // this node is draining or stopping
}

// left returns the remaining time, which is zero or negative if the lease has expired.
func (l *lease) left() time.Duration { return l.state().left }

// leaseState is a lease at one moment.
type leaseState struct {
	left                     time.Duration
	startIndex, renewedIndex uint64
}

func (l *lease) state() leaseState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return leaseState{time.Until(l.until), l.startIndex, l.renewedIndex}
}

// covers reports whether the lease permits a push from the given state. The lease must be valid, the local replica must
// have reached the index of the last renewal, and the snapshot must not be older than the lease. The last two
// conditions fail on a node that was removed, has rejoined and is replaying the log.
func (l leaseState) covers(index, snapshotIndex uint64) bool {
	return l.left > 0 && index >= l.renewedIndex && snapshotIndex >= l.startIndex
}

// drop invalidates the lease. The next renewal starts a new one.
func (l *lease) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until = time.Time{}
}

// extend renews the lease at the leader's applied index, which the local replica must have reached. It reports whether
// the lease changed from expired to valid.
func (l *lease) extend(until time.Time, index uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	had := time.Now().Before(l.until)
	if !had || index < l.startIndex {
		l.startIndex = index
	}
	l.renewedIndex = index
	if until.After(l.until) && !l.declined {
		l.until = until
	}
	return !had && time.Now().Before(l.until)
}

// decline(true) invalidates the lease, and makes it ignore renewals until decline(false) is called.
func (l *lease) decline(yes bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.declined = yes
	if yes {
		l.until = time.Time{}
	}
}

func (l *lease) wanted() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.declined
}

var errNoLeader = errors.New("no leader is known")

// keepLease renews the lease whenever this node needs one, until ctx is done.
func (m *Manager) keepLease(ctx context.Context) {
	for ctx.Err() == nil {
		if !m.leased.Load() || !m.lease.wanted() {
			wake.After(ctx, idleWait, m.leaseWake)
			continue
		}
		// A renewal puts the node back into the tables. A stop during its start would then refuse the senders.
		if m.cfg.Cluster.View().Distribution.IsOut(m.node) && !m.cfg.AwaitStart(ctx) {
			return
		}

		requestedAt := time.Now()
		changed := m.cfg.Cluster.LeaderChanged()
		interval := m.leaseFrom(m.cfg.Cluster.LeaderID()) / 4
		if err := m.renew(ctx, requestedAt); err != nil {
			m.log.Debug("lease not renewed", "error", err)
			interval = max(m.cfg.Lease/6, interval/2)
		} else {
			changed = nil
		}
		wake.After(ctx, time.Until(requestedAt.Add(interval)), changed)
	}
}

// leaseFrom returns the duration of this node's lease if the given node is the leader.
func (m *Manager) leaseFrom(leader string) time.Duration {
	if leader == m.node {
		return m.cfg.ownLease()
	}
	return m.cfg.Lease + extraLease(m.cfg.Cluster.View(), m.node)
}

// renew requests a lease from the leader. The lease counts from before the request. It takes effect only when the local
// replica has caught up with the leader, so that this node never pushes to an app that was already reassigned.
func (m *Manager) renew(ctx context.Context, requestedAt time.Time) error {
	leader := m.cfg.Cluster.LeaderID()
	if leader == "" {
		return errNoLeader
	}
	ctx, cancel := context.WithDeadline(ctx, requestedAt.Add(max(m.cfg.Lease, m.leaseFrom(leader))/2))
	defer cancel()
	reply, err := m.cfg.Cluster.Call(ctx, leader, renewMethod, nil)
	if err != nil {
		return err
	}
	if len(reply) != 8 {
		return fmt.Errorf("lease reply of %d bytes, want 8", len(reply))
	}
	index := binary.BigEndian.Uint64(reply)
	if err := waitForIndex(ctx, m.cfg.Cluster, index); err != nil {
		return err
	}
	acquired := m.lease.extend(requestedAt.Add(m.leaseFrom(leader)), index)
	if acquired {
		m.wakeAll()
	}
	return nil
}

// waitForIndex waits until the local replica has applied index.
func waitForIndex(ctx context.Context, cluster Cluster, index uint64) error {
	for {
		changed := cluster.Changed()
		if cluster.View().Index >= index {
			return nil
		}
		if !wake.On(ctx, changed) {
			return ctx.Err()
		}
	}
}

// In a cluster of more than largeCluster nodes, a non-voter's lease is extended by longerLease. Otherwise renewals
// would be most of the leader's work, and under load the leader would move the apps of nodes that are merely slow.
//
//	A cluster can shrink while an extended lease is still running. So the leader allows for the extension as long as the
//
// cluster has more than largeCluster/2 nodes.
const (
	largeCluster = 32
	longerLease  = 3 * time.Second
)

// extraLease returns how much longer than usual a node's next lease lasts.
func extraLease(v *fsm.View, node string) time.Duration {
	m, _ := v.Member(node)
	if len(v.Servers) > largeCluster && m.NonVoter && nonVoter(v, node) {
		return longerLease
	}
	return 0
}

// extraWait returns how much longer than usual the leader waits before it considers a node's lease expired.
func extraWait(v *fsm.View, node string) time.Duration {
	if len(v.Servers) > largeCluster/2 && !isVoter(v, node) {
		return withMargin(longerLease)
	}
	return 0
}
