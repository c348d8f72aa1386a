// Package compaction decides when the log has grown enough, in bytes or in the
// time that a start needs to replay it, to be replaced by a snapshot.
// hashicorp/raft counts only entries.
package compaction

import (
	"sync"
	"time"
)

const (
	// minBytes keeps a small state from being written over and over. It shrinks
	// to minBytesTight as the disk fills up.
	minBytes      = 2 << 20
	minBytesTight = 128 << 10
	// minWork is the replay time that is always acceptable.
	minWork = time.Second
)

// Cost is what a run of log entries costs.
type Cost struct {
	Entries, Bytes int64
	// Work is the time that it took to apply them.
	Work time.Duration
}

// Meter adds up the entries after the newest snapshot. The zero value is ready
// for use, and it is safe for concurrent use.
type Meter struct {
	mu   sync.Mutex
	cost Cost
}

// Add counts entries.
func (m *Meter) Add(c Cost) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cost = Cost{max(0, m.cost.Entries+c.Entries), max(0, m.cost.Bytes+c.Bytes), max(0, m.cost.Work+c.Work)}
}

// Remove takes off the entries that a snapshot covers.
func (m *Meter) Remove(c Cost) { m.Add(Cost{-c.Entries, -c.Bytes, -c.Work}) }

// Cost returns the sum.
func (m *Meter) Cost() Cost {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cost
}

// Policy weighs the log against a snapshot.
type Policy struct {
	// SnapshotBytes and SnapshotTime are those of the last snapshot, 0 if unknown.
	SnapshotBytes int64
	SnapshotTime  time.Duration
	// FreeBytes is the disk space that the log may still use.
	FreeBytes int64
}

// budget is how many bytes of entries may follow a snapshot.
func (p Policy) budget() int64 {
	roomy := max(p.SnapshotBytes, minBytes)
	tight := max(p.SnapshotBytes/4, minBytesTight)
	return max(tight, min(roomy, p.FreeBytes/8))
}

// Due reports whether to take a snapshot.
func (p Policy) Due(log Cost) bool {
	return log.Bytes >= p.budget() || log.Work >= max(minWork, 4*p.SnapshotTime)
}

// Overgrown reports whether the log is too large to keep as the fallback for a
// corrupt snapshot, as after an upgrade from a release without these limits.
func (p Policy) Overgrown(log Cost) bool { return log.Bytes >= 8*p.budget() }

// Trailing returns how many entries to keep for followers that lag: about what
// fits the budget, and at least one.
func (p Policy) Trailing(log Cost) uint64 {
	return uint64(max(1, log.Entries*p.budget()/max(1, log.Bytes)))
}
