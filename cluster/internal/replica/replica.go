// Package replica connects the replicated state to one Raft instance. It also decides when to compact the log, and
// keeps the digests by which nodes compare their states. Start reading at [Replica].
package replica

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/wake"
	"floe/fsm"
)

// Replica is the raft.FSM of one Raft instance. Raft delivers all entries after the newest snapshot. The node has
// already replayed some of those into the state at startup, so Replica skips them.
type Replica struct {
	*fsm.State
	marks    *Marks
	replayed uint64 // the state's index when Raft started
	seen     uint64 // the last index that Raft delivered; used by Raft's FSM goroutine only
	Latest   atomic.Pointer[AppliedEntry]
	Advanced wake.Signal // notified when Latest changes

	meter    meter         // the cost of the entries after the newest snapshot
	grown    wake.Signal   // notified when meter grows
	current  atomic.Bool   // whether Raft has delivered all replayed entries
	restores atomic.Uint64 // counts snapshots from leaders
}

// AppliedEntry is the last entry applied.
type AppliedEntry struct {
	Index, Term uint64
}

// New wraps a state for a Raft instance. The snapshot parameter is the index of the newest snapshot.
func New(state *fsm.State, marks *Marks, snapshot uint64, replayTime time.Duration) *Replica {
	return &Replica{
		// Raft delivers the replayed entries again, but they are skipped then, so start with the time of the real
		// replay.
		meter: meter{sum: cost{work: replayTime}},
		State: state, marks: marks, replayed: state.View().Index, seen: snapshot,
		Advanced: wake.NewSignal(), grown: wake.NewSignal(),
	}
}

func (r *Replica) Apply(l *raft.Log) any { return r.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies those entries that the state does not have yet.
func (r *Replica) ApplyBatch(logs []*raft.Log) []any {
	defer r.measure(logs, time.Now())
	old := 0
	for old < len(logs) && logs[old].Index <= r.replayed {
		old++
	}
	answers := make([]any, old, len(logs))
	for rest := logs[old:]; len(rest) > 0; {
		n := untilMark(rest)
		if r.Halted() == nil { // a halted state does not reach that index
			r.marks.recordBefore(r.View(), rest[0].Index)
		}
		answers = append(answers, r.State.ApplyBatch(rest[:n])...)
		rest = rest[n:]
	}
	r.marks.SetCurrent(r.View())
	last := logs[len(logs)-1]
	r.seen = last.Index
	r.Latest.Store(&AppliedEntry{Index: last.Index, Term: last.Term})
	r.Advanced.Notify()
	return answers
}

// measure adds the cost of a batch of entries to the meter. began is when applying the batch started.
func (r *Replica) measure(logs []*raft.Log, began time.Time) {
	c := cost{entries: int64(len(logs)), work: time.Since(began)}
	for _, l := range logs {
		c.bytes += int64(len(l.Data))
	}
	r.meter.add(c)
	r.current.Store(r.seen >= r.replayed)
	r.grown.Notify()
}

// StoreConfiguration implements raft.ConfigurationStore. Raft uses it only without batching.
func (r *Replica) StoreConfiguration(index uint64, c raft.Configuration) {
	if index > r.replayed {
		r.State.StoreConfiguration(index, c)
	}
}

var errReplaying = errors.New("no snapshot yet: the log is being replayed")

// Snapshot captures the state. It fails until Raft has delivered all replayed entries.
func (r *Replica) Snapshot() (raft.FSMSnapshot, error) {
	if r.seen < r.replayed {
		return nil, errReplaying
	}
	state, err := r.State.Snapshot()
	if err != nil {
		return nil, err
	}
	return &ownSnapshot{FSMSnapshot: state, replica: r, covers: r.meter.total(), restores: r.restores.Load()}, nil
}

// ownSnapshot is a snapshot that this node takes.
type ownSnapshot struct {
	raft.FSMSnapshot
	replica  *Replica
	covers   cost
	restores uint64
}

var errOvertaken = errors.New("a newer snapshot from the leader was installed during this one")

// Persist writes the snapshot. It fails if a snapshot from the leader was installed meanwhile, because Raft would treat
// this older snapshot as the newest if it finished last.
func (s *ownSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.FSMSnapshot.Persist(sink); err != nil {
		return err
	}
	if s.replica.restores.Load() != s.restores {
		return errOvertaken
	}
	s.replica.meter.remove(s.covers)
	return nil
}

// Restore replaces the state.
func (r *Replica) Restore(from io.ReadCloser) error {
	r.restores.Add(1)
	if err := r.State.Restore(from); err != nil {
		return err
	}
	r.meter.remove(r.meter.total())
	r.replayed = 0
	r.seen = r.View().Index
	return nil
}
