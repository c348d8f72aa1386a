package latest

import (
	"errors"
	"slices"

	"floe/cluster/wake"
	"floe/topics"
	"floe/transport/ice/proto"
)

// errEnded means that the store has ended a stream, because it has entered another era or cluster.
var errEnded = errors.New("the node has changed its clock or its cluster")

// outlet is the end of a stream at which this node gives its values to another. Its fields are guarded by Store.mu.
//
// It sends the new values of this node whole. Of all others it sends only the version, and the other node fetches what it lacks.
// It leaves out the new values of the origins that the other node hears itself, so in a healthy cluster each value is sent once to
// each node.
type outlet struct {
	store *Store
	ready wake.Signal // next may have a frame

	request uint64 // the number of the inlet's latest request; nothing is sent before the first
	hears   []origin

	// sent is the position up to which new changes are sent.
	sent uint64
	// A survey sends the versions of all slots from a position on. It has reached surveyed, and ends at surveyEnd.
	surveying           bool
	surveyed, surveyEnd uint64

	fetches []slotID
	repeats map[receiverID]bool
	beatDue bool
	turn    int // which kind of frame is tried first

	declined bool // the other node is stopping too
}

// addOutlet returns an outlet, which the caller must close, and its first frame.
func (s *Store) addOutlet() (*outlet, []byte) {
	s.lock()
	defer s.unlock()
	o := &outlet{store: s, ready: wake.NewSignal(), repeats: map[receiverID]bool{}}
	s.outlets[o] = true

	now := stamp{era: s.clock.era, time: s.clock.now(), origin: s.clock.origin}
	return o, hello{now: now, shared: s.clock.shared}.append(nil)
}

func (o *outlet) close() {
	o.store.lock()
	defer o.store.unlock()
	delete(o.store.outlets, o)
	o.store.progress.Fire()
}

// endStreams makes all inlets and outlets fail.
func (s *Store) endStreams() {
	for o := range s.outlets {
		o.ready.Notify()
	}
	for i := range s.inlets {
		i.ready.Notify()
	}
	clear(s.outlets)
	clear(s.inlets)
	clear(s.fetching)
}

// beat gives the other nodes this one's time, so that their clocks do not drift apart.
func (s *Store) beat() {
	s.lock()
	defer s.unlock()
	for o := range s.outlets {
		o.beatDue = true
		o.ready.Notify()
	}
}

// wants reports whether the other node learns of a new change only through this one.
func (o *outlet) wants(s *slot) bool {
	return s.relayed || !slices.Contains(o.hears, s.value.stamp.origin) || o.isOwn(s)
}

func (o *outlet) isOwn(s *slot) bool { return s.value.stamp.origin == o.store.clock.origin }

// countUnsent counts the nodes that miss the value of a slot, because it is about to be replaced.
func (s *Store) countUnsent(slot *slot) {
	for o := range s.outlets {
		if o.request > 0 && slot.inStore > o.sent && o.isOwn(slot) {
			s.stats.SkippedForNodes++
		}
	}
}

// handle takes a frame of the inlet.
func (o *outlet) handle(frame []byte) error {
	s := o.store
	s.lock()
	defer s.unlock()
	if !s.outlets[o] {
		return errEnded
	}
	defer o.ready.Notify()

	d := decoderOf(frame)
	for d.Left() > 0 && d.Err() == nil {
		switch d.Byte() {
		case recordWant:
			o.readWant(d)
		case recordFetch:
			o.fetches = append(o.fetches, slotID{topics.ID(readNumber(d)), d.String()})
		case recordTaken:
			o.declined = !d.Bool()
			s.taken = s.taken || s.stopping && !o.declined
			s.progress.Fire()
		default:
			return errFrame
		}
	}
	return d.Err()
}

func (o *outlet) readWant(d *proto.Decoder) {
	if o.request == 0 {
		o.sent = o.store.changes.end
		o.store.clock.shared = true
	}
	o.request = readNumber(d)
	o.survey(readNumber(d))

	o.hears = o.hears[:0]
	for n := d.Size(); n > 0 && d.Err() == nil; n-- {
		o.hears = append(o.hears, origin(d.Int32()))
	}
}

// survey begins to send the versions after a position, or extends the survey that runs.
func (o *outlet) survey(after uint64) {
	if o.surveying {
		after = min(after, o.surveyed)
	}
	o.surveying = true
	o.surveyEnd = o.store.changes.end
	o.surveyed = min(after, o.surveyEnd)
}

// next appends the next frame to dst, which must be empty. The result is empty if nothing is due.
func (o *outlet) next(dst []byte) ([]byte, error) {
	s := o.store
	s.lock()
	defer s.unlock()
	if !s.outlets[o] {
		return nil, errEnded
	}
	if o.request == 0 {
		return dst, nil
	}

	// The kinds take turns, so that neither a fast publisher nor a long survey holds up the others.
	kinds := [...]func(*frameWriter) (after uint64){o.addChanges, o.addFetched, o.addSurvey}
	head := frameHead{time: s.clock.now(), index: s.view.Index}
	w := frameWriter{frame: o.appendRepeats(head.append(dst))}
	for range kinds {
		o.turn = (o.turn + 1) % len(kinds)
		head.after = kinds[o.turn](&w)
		if len(w.frame) > frameHeadSize {
			break
		}
	}

	if len(w.frame) == frameHeadSize && !o.beatDue {
		return w.frame[:0], nil
	}
	o.beatDue = false
	head.append(w.frame[:0])
	return w.frame, nil
}

func (o *outlet) appendRepeats(dst []byte) []byte {
	for r := range o.repeats {
		dst = appendNumber(appendNumber(append(dst, recordRepeat), uint64(r.topic)), r.serial)
	}
	clear(o.repeats)
	return dst
}

func (o *outlet) addChanges(w *frameWriter) (after uint64) {
	after = o.sent
	for position, slot := range o.store.changes.after(o.sent) {
		if w.isFull() {
			break
		}
		if o.isOwn(slot) {
			w.addSlot(slot)
		} else if o.wants(slot) {
			w.addVersion(slot)
		}
		o.sent = position
	}
	return after
}

func (o *outlet) addFetched(w *frameWriter) (after uint64) {
	for len(o.fetches) > 0 && !w.isFull() {
		id := o.fetches[0]
		o.fetches = o.fetches[1:]
		if t := o.store.find(id.topic); t != nil && t.slots[id.name] != nil {
			w.addSlot(t.slots[id.name])
		}
	}
	return 0
}

func (o *outlet) addSurvey(w *frameWriter) (after uint64) {
	after = o.surveyed
	if !o.surveying {
		return after
	}

	for position, slot := range o.store.changes.after(o.surveyed) {
		if position > o.surveyEnd {
			break
		}
		if w.isFull() {
			return after
		}
		w.addVersion(slot)
		o.surveyed = position
	}

	if o.store.journal.unloaded != nil { // the other node would take this one's values for complete
		return after
	}
	o.surveying = false
	w.frame = proto.AppendBool(appendNumber(append(w.frame, recordEnd), o.request), o.store.stopping)
	return after
}

// beginStop offers all values to the other nodes. No event may be published afterwards.
func (s *Store) beginStop() {
	s.lock()
	defer s.unlock()
	s.stopping = true
	for o := range s.outlets {
		o.survey(0)
		o.ready.Notify()
	}
	s.noteProgress()
}

// isHandedOver reports whether a stop need not wait any longer: another node has all values, or none will take them.
func (s *Store) isHandedOver() bool {
	s.lock()
	defer s.unlock()
	if s.taken || s.stats.Values == 0 || s.journal.unloaded != nil {
		return true
	}

	for o := range s.outlets {
		if !o.declined {
			return false
		}
	}
	return true
}
