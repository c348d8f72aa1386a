package cluster

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/compaction"
	"floe/fsm"
)

// replica is the state as one Raft instance sees it. Raft begins after the
// newest snapshot, the state has replayed more already: those entries come a
// second time and are left out.
type replica struct {
	*fsm.State
	marks    *marks
	replayed uint64 // the state's index when Raft started
	seen     uint64 // raft's goroutine only
	latest   atomic.Pointer[appliedEntry]
	nudge    chan struct{} // one pending, for hint

	meter    compaction.Meter // of the entries after the newest snapshot
	grown    chan struct{}    // one pending, for compactLog
	current  atomic.Bool      // Raft has come as far as the state
	restores atomic.Uint64    // counts snapshots from leaders
}

// appliedEntry is the last entry applied.
type appliedEntry struct {
	index, term uint64
	at          time.Time
}

func newReplica(state *fsm.State, marks *marks, snapshot uint64) *replica {
	return &replica{State: state, marks: marks, replayed: state.View().Index, seen: snapshot, nudge: make(chan struct{}, 1), grown: make(chan struct{}, 1)}
}

// Apply applies one entry.
func (r *replica) Apply(l *raft.Log) any { return r.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies those entries that the state does not have yet.
func (r *replica) ApplyBatch(logs []*raft.Log) []any {
	defer r.measure(logs, time.Now())
	old := 0
	for old < len(logs) && logs[old].Index <= r.replayed {
		old++
	}
	answers := make([]any, old, len(logs))
	for rest := logs[old:]; len(rest) > 0; {
		n := untilMark(rest)
		if r.Halted() == nil { // a halted state does not reach that index
			r.marks.pass(r.View(), rest[0].Index)
		}
		answers = append(answers, r.State.ApplyBatch(rest[:n])...)
		rest = rest[n:]
	}
	r.marks.stand(r.View())
	last := logs[len(logs)-1]
	r.note(last.Index, last.Term)
	return answers
}

// measure counts entries that were applied since began.
func (r *replica) measure(logs []*raft.Log, began time.Time) {
	cost := compaction.Cost{Entries: int64(len(logs)), Work: time.Since(began)}
	for _, l := range logs {
		cost.Bytes += int64(len(l.Data))
	}
	r.meter.Add(cost)
	r.current.Store(r.seen >= r.replayed)
	select {
	case r.grown <- struct{}{}:
	default:
	}
}

func (r *replica) note(index, term uint64) {
	r.seen = index
	r.latest.Store(&appliedEntry{index: index, term: term, at: time.Now()})
	select {
	case r.nudge <- struct{}{}:
	default:
	}
}

// StoreConfiguration is for raft without batches; see ApplyBatch.
func (r *replica) StoreConfiguration(index uint64, c raft.Configuration) {
	if index > r.replayed {
		r.State.StoreConfiguration(index, c)
	}
}

var errReplaying = errors.New("no snapshot yet: the log is being replayed")

// Snapshot holds the state still, once Raft has come as far as the state.
func (r *replica) Snapshot() (raft.FSMSnapshot, error) {
	if r.seen < r.replayed {
		return nil, errReplaying
	}
	state, err := r.State.Snapshot()
	if err != nil {
		return nil, err
	}
	return &ownSnapshot{FSMSnapshot: state, replica: r, covers: r.meter.Cost(), restores: r.restores.Load()}, nil
}

// ownSnapshot is a snapshot that this node takes.
type ownSnapshot struct {
	raft.FSMSnapshot
	replica  *replica
	covers   compaction.Cost
	restores uint64
}

var errOvertaken = errors.New("a newer snapshot came from the leader meanwhile")

// Persist writes the snapshot. It fails if the leader's has been installed
// since: Raft takes whichever ends last for the newest.
func (s *ownSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.FSMSnapshot.Persist(sink); err != nil {
		return err
	}
	if s.replica.restores.Load() != s.restores {
		return errOvertaken
	}
	s.replica.meter.Remove(s.covers)
	return nil
}

// Restore replaces the state.
func (r *replica) Restore(from io.ReadCloser) error {
	r.restores.Add(1)
	if err := r.State.Restore(from); err != nil {
		return err
	}
	r.meter.Remove(r.meter.Cost())
	r.replayed = 0
	r.seen = r.View().Index
	return nil
}
