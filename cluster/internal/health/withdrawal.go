package health

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
	"floe/cluster/wake"
)

const (
	// faultyGrace is how long a node may lack a withdrawal of access while it has no leader, or cannot apply changes.
	faultyGrace = 2 * time.Second
	// busyGrace is how long any other node may lack one. It can be queued behind a large load or a snapshot, which is no
	// reason to send clients away.
	busyGrace = 30 * time.Second
	// withdrawalCheck is the time between checks while a withdrawal is missing.
	withdrawalCheck = 100 * time.Millisecond
)

// withdrawal identifies a committed change that took access away.
type withdrawal struct {
	cluster string
	index   uint64
}

// withdrawals holds what other nodes have reported about withdrawals of access.
type withdrawals struct {
	mu       sync.Mutex
	latest   withdrawal
	reported wake.Broadcast
	outdated atomic.Pointer[error]
}

// LearnWithdrawal records that another node of a cluster has applied a withdrawal of access at index.
func (m *Monitor) LearnWithdrawal(cluster string, index uint64) {
	w := &m.withdrawals
	w.mu.Lock()
	defer w.mu.Unlock()
	if cluster != w.latest.cluster || index > w.latest.index {
		w.latest = withdrawal{cluster, index}
		w.reported.Fire()
	}
}

func (m *Monitor) latestWithdrawal() withdrawal {
	m.withdrawals.mu.Lock()
	defer m.withdrawals.mu.Unlock()
	return m.withdrawals.latest
}

// lacks reports whether this node is a member of w's cluster, and has not applied w.
func (m *Monitor) lacks(w withdrawal) bool {
	return m.Life.State().IsMember() && m.Life.Cluster() == w.cluster && m.State.View().Index < w.index
}

// Outdated implements cluster.Node.Outdated.
func (m *Monitor) Outdated() error {
	if err := m.withdrawals.outdated.Load(); err != nil {
		return *err
	}
	return nil
}

// withdrawalFile is in the data directory while the node is outdated, so that a restart does not revive the old access.
const (
	withdrawalFile   = "missed-withdrawal"
	withdrawalFormat = "%s %d\n"
)

func readWithdrawal(dir string) (w withdrawal, ok bool) {
	text, _ := os.ReadFile(filepath.Join(dir, withdrawalFile)) // it is normally missing
	_, err := fmt.Sscanf(string(text), withdrawalFormat, &w.cluster, &w.index)
	return w, err == nil
}

// writeWithdrawal first writes without a sync, which is enough for a restart of the process. A sync that hangs or fails
// may be the reason why the node has missed w.
func writeWithdrawal(dir string, w withdrawal) error {
	path := filepath.Join(dir, withdrawalFile)
	if err := helddir.Check(path); err != nil {
		return err
	}

	record := fmt.Appendf(nil, withdrawalFormat, w.cluster, w.index)
	_ = os.WriteFile(path, record, 0o600) // the durable write reports any lasting error
	return atomicfile.Write(path, record)
}

// MissedWithdrawal reports whether the stopped node in dir has heard of a withdrawal of access in cluster after index last.
func MissedWithdrawal(dir, cluster string, last uint64) bool {
	w, ok := readWithdrawal(dir)
	return ok && w.cluster == cluster && w.index > last
}

// LoadWithdrawal makes the node outdated if it was so before its restart. Call it once the state is loaded.
func (m *Monitor) LoadWithdrawal() {
	if w, ok := readWithdrawal(m.Dir); ok && m.lacks(w) {
		m.LearnWithdrawal(w.cluster, w.index)
		m.becomeOutdated(w, errors.New("it has not caught up since its restart"))
	}
}

// WatchWithdrawals keeps the result of Outdated up to date, until ctx is done.
func (m *Monitor) WatchWithdrawals(ctx context.Context) {
	for ctx.Err() == nil {
		if m.Outdated() != nil {
			m.stayOutdated(ctx)
			continue
		}
		reported := m.withdrawals.reported.Next()
		w := m.latestWithdrawal()
		cause := m.awaitWithdrawal(ctx, w)
		if cause == nil {
			wake.On(ctx, reported)
			continue
		}
		m.becomeOutdated(w, cause)
		if err := writeWithdrawal(m.Dir, w); err != nil {
			m.Log.Warn("cannot record the missed withdrawal of access for a restart", "error", err)
		}
	}
}

func (m *Monitor) becomeOutdated(w withdrawal, cause error) {
	err := fmt.Errorf("node %s sends its clients away until it has applied the withdrawal of access at index %d: %v; "+
		"use another node and repair this one, or see floe recover if no other is left; it cannot check credentials, "+
		"so status and debug work only on its machine, with its own --tls-cert; without TLS, read its log or /readyz", m.ID, w.index, cause)
	m.Problems.Set("withdrawal", err.Error())
	m.withdrawals.outdated.Store(&err)
	m.Life.ConditionChanged()
}

// stayOutdated waits until this node has applied all withdrawals that it knows of, and then lets it serve again.
func (m *Monitor) stayOutdated(ctx context.Context) {
	for m.lacks(m.latestWithdrawal()) {
		if !wake.After(ctx, withdrawalCheck, m.State.Changed()) {
			return
		}
	}
	m.Problems.Set("withdrawal", "")
	m.withdrawals.outdated.Store(nil)
	m.Life.ConditionChanged()
	_ = helddir.Remove(filepath.Join(m.Dir, withdrawalFile)) // a file that stays has no effect any more
}

// awaitWithdrawal waits until this node has applied w or ctx is done. If the time for that runs out, it returns the cause.
// It counts checks instead of reading the clock, so that a pause of the process does not use up that time.
func (m *Monitor) awaitWithdrawal(ctx context.Context, w withdrawal) error {
	var waited, faulty time.Duration
	for m.lacks(w) {
		fault := m.ReplicaFault()
		if fault == nil && m.Leaders.ID() == "" {
			fault = errors.New("it cannot reach a leader")
		}
		switch {
		case fault != nil && faulty >= faultyGrace:
			return fault
		case waited >= busyGrace:
			return fmt.Errorf("it is over %v behind its leader", busyGrace)
		case fault != nil:
			faulty += withdrawalCheck
		default:
			faulty = 0
		}
		waited += withdrawalCheck
		if !wake.After(ctx, withdrawalCheck) {
			break
		}
	}
	return nil
}
