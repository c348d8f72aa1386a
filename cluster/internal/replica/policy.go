package replica

import (
	"sync"
	"time"
)

const (
	// minBytes is the smallest log that triggers a snapshot, so that a small state is not written over and over. It
	// shrinks to minBytesTight as the disk fills up.
	minBytes      = 2 << 20
	minBytesTight = 128 << 10
	// minWork is the replay time that is always acceptable.
	minWork = time.Second
)

// cost measures a range of log entries.
type cost struct {
	entries, bytes int64
	// work is the time that it took to apply them.
	work time.Duration
}

// meter adds up the entries after the newest snapshot. The zero value is ready
// for use, and it is safe for concurrent use.
type meter struct {
	mu  sync.Mutex
	sum cost
}

func (m *meter) add(c cost) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sum = cost{max(0, m.sum.entries+c.entries), max(0, m.sum.bytes+c.bytes), max(0, m.sum.work+c.work)}
}

func (m *meter) remove(c cost) { m.add(cost{-c.entries, -c.bytes, -c.work}) }

func (m *meter) total() cost {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sum
}

// policy decides when the log has grown enough, in bytes or in replay time, to be replaced by a snapshot.
type policy struct {
	// snapshotBytes and snapshotTime are those of the last snapshot, 0 if unknown.
	snapshotBytes int64
	snapshotTime  time.Duration
	// freeBytes is the disk space that the log may still use.
	freeBytes int64
}

// budget is how many bytes of entries may follow a snapshot.
func (p policy) budget() int64 {
	roomy := max(p.snapshotBytes, minBytes)
	tight := max(p.snapshotBytes/4, minBytesTight)
	return max(tight, min(roomy, p.freeBytes/8))
}

// due reports whether to take a snapshot.
func (p policy) due(log cost) bool {
	return log.bytes >= p.budget() || log.work >= max(minWork, 4*p.snapshotTime)
}

// overgrown reports whether the log is too large to keep as the fallback for a
// corrupt snapshot, as after an upgrade from a release without these limits.
func (p policy) overgrown(log cost) bool { return log.bytes >= 8*p.budget() }

// trailing returns how many entries to keep for followers that lag: about what
// fits the budget, and at least one.
func (p policy) trailing(log cost) uint64 {
	return uint64(max(1, log.entries*p.budget()/max(1, log.bytes)))
}
