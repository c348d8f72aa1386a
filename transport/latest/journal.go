package latest

import (
	"io"
	"math"
	"time"

	"floe/cluster/wake"
	"floe/transport/ice/proto"
)

// The disk is a reader of the store with a position, like another node. Each write appends the changes since the last one to the
// newest of some numbered files. A new file also gets a part of the older values with each write, and replaces the former files
// once it has them all.

const (
	// stableAfter is how long a value must have lasted for its change to be saved at once. A lost change of such a value matters
	// most, because no further one may follow.
	stableAfter = 2 * time.Second
	// copyBytes is the least that a write copies into a new file. It is small, so that it hardly delays the changes.
	copyBytes = 1 << 20
	// minFileBytes is the size below which no new file begins.
	minFileBytes = 1 << 20
)

// disk holds a node's files. Its methods return once their effect is durable.
type disk interface {
	// append adds to the end of a file. It fails if a file that is not new is missing.
	append(file uint64, isNew bool, write func(io.Writer) error) error
	// removeBefore deletes the files with lower numbers. The next start takes a lack of records for a crash.
	removeBefore(file uint64) error
	// clear deletes all files, as if there had never been any.
	clear() error
}

// journal is the state of the saving. Its fields are guarded by Store.mu.
type journal struct {
	node string // this one
	// due and urgent are nil if the store is not saved. due means that a write has something to do, and urgent that it should not wait.
	due, urgent wake.Signal

	// unloaded has the values of the files, until the view is recent enough to tell which of them are valid.
	unloaded *unloaded

	file      uint64 // the number of the newest file, which need not exist yet
	size      int64  // of that file
	hasFiles  bool
	hasFormer bool // there may be files before the newest

	position uint64 // in the store's changes; later ones are unsaved
	// The newest file lacks the slots after copied, up to copyEnd.
	copied, copyEnd uint64
	cleared         []period // since the last write

	failure error  // of the last write
	damage  string // describes the files that the start has set aside
}

type unloaded struct {
	clusterID string
	index     uint64
	values    []savedValue
}

func (j *journal) noteChange() {
	if j.due != nil {
		j.due.Notify()
	}
}

func (j *journal) hurry() {
	if j.due != nil {
		j.due.Notify()
		j.urgent.Notify()
	}
}

func (j *journal) noteCleared(p period) {
	if j.due != nil {
		j.cleared = append(j.cleared, p)
		j.hurry()
	}
}

func (j *journal) hasUnloadedValues() bool { return j.unloaded != nil && len(j.unloaded.values) > 0 }

func (j *journal) unloadedValues(yield func(*Value) bool) {
	for i := 0; j.hasUnloadedValues() && i < len(j.unloaded.values); i++ {
		if !yield(&j.unloaded.values[i].value) {
			return
		}
	}
}

func (j *journal) beginFile() {
	j.file++
	j.size = 0
	j.hasFormer = true
	j.copied = 0
	j.copyEnd = j.position
}

// found is what a start has found on its disk.
type found struct {
	*saved
	lastFile uint64
	// exists is set if the node has saved values before, even if no record is left.
	exists bool
	damage string
}

// resume makes a store that is not in use yet continue from its files.
func (s *Store) resume(node string, f found) {
	values := f.values()
	s.journal = journal{
		node: node, due: wake.NewSignal(), urgent: wake.NewSignal(), damage: f.damage,
		unloaded: &unloaded{clusterID: f.clusterID, index: f.index, values: values},
		file:     f.lastFile + 1, hasFiles: f.exists, hasFormer: f.exists,
	}
	s.lacksMajority = true
	s.formerEras = f.eras
	s.crash.happened = f.exists && !f.isFinal

	// The new era follows all that the files have, whatever the wall clock says. The origin keeps it apart from other nodes' eras.
	var reached int64
	for _, former := range f.eras {
		reached = max(reached, int64(former.era)+former.left)
		s.crash.last = former
	}
	if len(values) > 0 {
		reached = max(reached, values[len(values)-1].value.stamp.wallTime())
	}
	s.clock.era = max(s.clock.era, era(reached+1+int64(s.clock.origin)%int64(time.Millisecond)))
}

// load merges the values of the files once the view is as recent as the one under which they were saved, or is known to be current.
// It reports whether they are loaded.
func (s *Store) load(viewIsCurrent bool) bool {
	s.lock()
	defer s.unlock()
	j := &s.journal
	f := j.unloaded
	if f == nil {
		return true
	}
	ofThisCluster := f.clusterID == s.clusterID
	if s.clusterID == "" || ofThisCluster && f.index > s.view.Index && !viewIsCurrent {
		return false
	}

	j.unloaded = nil
	isUntouched := s.changes.end == 0 && !s.clock.shared
	if ofThisCluster {
		s.mergeSaved(f.values)
	} else if f.clusterID != "" {
		s.crash.happened = false
	}
	if isUntouched { // the former files have the same values, so the new one can take its time
		j.position = s.changes.end
		j.copyEnd = s.changes.end
	}

	j.hurry()
	for o := range s.outlets {
		if o.surveying {
			o.survey(noSurvey)
			o.ready.Notify()
		}
	}
	s.noteProgress()
	return true
}

func (s *Store) mergeSaved(values []savedValue) {
	for _, saved := range values {
		t := s.open(saved.topic.id)
		if t == nil || t.period != saved.topic {
			continue
		}

		if saved.value.stamp.era == s.clock.era {
			s.clock.hear(saved.value.stamp.time)
		}
		parts, _ := proto.ParseTail(saved.value.Tail) // the reader of the file has parsed it
		s.name = appendName(s.name[:0], &parts)
		s.merge(t, s.name, saved.value, saved.arrivals, true)
	}
}

// write is what the next call of [Store.save] does.
type write struct {
	record *record // nil if there is nothing to save
	file   uint64
	offset int64
	// clears is set if no topic has the policy any more, and replaces if the file has all values with this record.
	clears, replaces bool
}

// nextWrite takes the unsaved changes. The values are immutable, so they are encoded after the store is unlocked.
func (s *Store) nextWrite(isFinal bool) write {
	s.lock()
	defer s.unlock()
	j := &s.journal
	if s.clusterID == "" || j.unloaded != nil && s.changes.end == 0 && len(s.view.LatestPeriods) == 0 {
		return write{}
	}
	if j.unloaded == nil && len(s.view.LatestPeriods) == 0 {
		return s.lastWrite()
	}

	if !j.hasFormer && j.size > max(minFileBytes, 2*int64(s.stats.Bytes)) {
		j.beginFile()
	}
	r := s.emptyRecord()
	r.isFinal = isFinal
	r.cleared = j.cleared
	j.cleared = nil

	changedBytes := 0
	for _, slot := range s.changes.after(j.position) {
		r.add(slot)
		changedBytes += len(slot.value.Tail)
	}
	j.position = s.changes.end
	j.copyOlder(r, &s.changes, max(copyBytes, changedBytes)) // so the file stays within a multiple of the values

	j.hasFiles = true
	return write{record: r, file: j.file, offset: j.size, replaces: j.hasFormer && j.unloaded == nil && j.copied == j.copyEnd}
}

// lastWrite ends the saving until a topic has the policy again.
func (s *Store) lastWrite() write {
	j := &s.journal
	w := write{clears: j.hasFiles}
	j.position = 0
	j.beginFile()
	j.cleared = nil
	j.hasFiles = false
	j.failure = nil
	return w
}

func (s *Store) emptyRecord() *record {
	head := recordHead{clusterID: s.clusterID, index: s.view.Index, eras: s.stays()}
	if f := s.journal.unloaded; f != nil {
		head.index = max(head.index, f.index)
	}
	return &record{recordHead: head}
}

func (r *record) add(s *slot) {
	r.values = append(r.values, savedValue{s.topic.period, s.value, s.arrivals})
}

// copyOlder adds about that many bytes of the values that the newest file lacks.
func (j *journal) copyOlder(r *record, all *changes, bytes int) {
	for position, slot := range all.after(j.copied) {
		if position > j.copyEnd {
			break
		}
		if bytes <= 0 {
			j.hurry()
			return
		}
		r.add(slot)
		bytes -= len(slot.value.Tail)
		j.copied = position
	}
	j.copied = j.copyEnd
}

// save makes one write. Its calls must not overlap. After a failure, the next call writes all values.
func (s *Store) save(d disk, isFinal bool) error {
	w := s.nextWrite(isFinal)
	if w.clears {
		return d.clear()
	}
	if w.record == nil {
		return nil
	}

	length, err := w.appendTo(d)
	if err != nil {
		s.discardFiles(d, err)
		return err
	}
	replaced := w.replaces && d.removeBefore(w.file) == nil // otherwise they only take space, and the next write tries again

	s.lock()
	defer s.unlock()
	j := &s.journal
	j.size += length
	j.hasFormer = j.hasFormer && !replaced
	j.failure = nil
	return nil
}

func (w write) appendTo(d disk) (length int64, err error) {
	err = d.append(w.file, w.offset == 0, func(file io.Writer) (err error) {
		length, err = w.record.writeTo(file, w.offset)
		return err
	})
	return length, err
}

// discardFiles follows a failed write. The files must go, because they have values that were replaced. A record without values takes
// their place if it can, so that the next start knows the era that it has left.
func (s *Store) discardFiles(d disk, cause error) {
	_ = d.removeBefore(math.MaxUint64) // the status already reports this disk
	s.lock()
	j := &s.journal
	j.failure = cause
	j.position = 0
	j.beginFile()
	w := write{record: s.emptyRecord(), file: j.file}
	j.beginFile() // that record may be torn
	j.hurry()
	s.unlock()

	_, _ = w.appendTo(d) // likewise
}
