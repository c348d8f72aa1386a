package client

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"

	"floe/transport/delivery"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

// A durable event returns to its place in the spool, so its unanswered request cannot be kept as a unit. The link records
// which request had the event, and later asks the receiver about it, with an empty request that names it as predecessor.
// The event is skipped only if the receiver has that request. A record stays true whatever happens to the backlog, and
// no event is ever sent under its number again.

// keyEventID is the context entry that makes each durable event unique.
const keyEventID = "floe.id"

// requestID identifies a request to another floe cluster.
type requestID struct {
	Origin   string
	Sequence uint64
}

// eventKey is a hash of an event that has a unique id.
type eventKey [16]byte

func keyOf(ev *delivery.Event) eventKey {
	tail, _ := ev.Split()
	sum := sha256.Sum256(tail)
	return eventKey(sum[:])
}

// doubts records the durable events that the receiver may already have.
type doubts struct {
	sentIn map[eventKey]requestID
	// missed is the last request that the receiver did not confirm. It also lacks the later ones of that origin.
	missed requestID
}

func (d *doubts) add(key eventKey, id requestID) {
	if d.sentIn == nil {
		d.sentIn = map[eventKey]requestID{}
	}
	d.sentIn[key] = id
}

// requestOf returns the request to ask about before an event is sent, or the zero value.
func (d *doubts) requestOf(ev *delivery.Event) requestID {
	if len(d.sentIn) > 0 {
		if id, found := d.sentIn[keyOf(ev)]; found {
			return id
		}
	}
	_, note := ev.Split()
	if note == nil {
		return requestID{}
	}
	in := proto.NewDecoder(note, proto.Encoding11)
	in.Bytes() // the path
	if in.Left() == 0 {
		return requestID{}
	}
	id := requestID{string(in.Bytes()), uint64(in.Int64())}
	if in.Finish() != nil || d.wasMissed(id) {
		return requestID{}
	}
	return id
}

func (d *doubts) wasMissed(id requestID) bool {
	return id.Origin == d.missed.Origin && id.Sequence >= d.missed.Sequence
}

// narrow takes events that have the same path. It returns how many can share a request, and the path of that request.
func (d *doubts) narrow(path linkPath, events []*delivery.Event) (linkPath, int) {
	if path.origin != "" {
		return path, len(events)
	}
	id, n := d.requestOf(events[0]), 1
	for n < len(events) && d.requestOf(events[n]) == id {
		n++
	}
	path.origin, path.seq = id.Origin, id.Sequence
	path.asks = id.Origin != ""
	return path, n
}

// savedDoubt is an element of a durable link's note.
type savedDoubt struct {
	Request requestID
	Keys    []byte
}

func (d *doubts) save() []byte {
	if len(d.sentIn) == 0 {
		return nil
	}
	byRequest := map[requestID][]byte{}
	for key, id := range d.sentIn {
		byRequest[id] = append(byRequest[id], key[:]...)
	}
	var list []savedDoubt
	for id, keys := range byRequest {
		list = append(list, savedDoubt{id, keys})
	}
	note, _ := json.Marshal(list) // cannot fail for strings and numbers
	return note
}

func (d *doubts) load(note []byte) {
	var list []savedDoubt
	if json.Unmarshal(note, &list) != nil {
		return
	}
	const size = len(eventKey{})
	for _, saved := range list {
		for keys := saved.Keys; len(keys) >= size; keys = keys[size:] {
			d.add(eventKey(keys), saved.Request)
		}
	}
}

// recordDoubts records the requests of a durable link before their events return to the queue.
func (s *link) recordDoubts() {
	if s.origin == "" || s.path.origin != "" {
		return
	}
	for _, r := range s.requests {
		for _, ev := range r.events {
			if _, unique := ev.Parts().Context.Lookup(keyEventID); unique {
				s.doubts.add(keyOf(ev), requestID{s.origin, r.seq})
			}
		}
	}
	s.origin = s.newOrigin() // after many later requests, the receiver would confirm any of these
}

// NoteDoubts replaces the events that the receiver may already have with copies that name their request, for a hand-over.
// The name follows the path that the events already have.
func (s *link) NoteDoubts(events []*delivery.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.doubts.sentIn) == 0 {
		return
	}
	for i, ev := range events {
		id, found := s.doubts.sentIn[keyOf(ev)]
		if path := parsePath(encodedPath(ev)); found && path.inherited && path.origin == "" {
			events[i] = ev.WithNote(proto.AppendInt64(proto.AppendString(path.note(), id.Origin), int64(id.Sequence)))
		}
	}
}

// settleDoubt handles the reply to a question. It reports whether the events have returned to the queue, to be sent as new.
func (s *link) settleDoubt(r *proto.Reply, offered int) (returned bool) {
	if offered > 0 {
		for _, ev := range s.requests[0].events {
			delete(s.doubts.sentIn, keyOf(ev))
		}
		return false
	}
	refusal, refused := errors.AsType[*proto.UnknownError](r.Err())
	if !refused || refusal.Text != linkkey.Gap {
		return false
	}
	s.doubts.missed = requestID{s.path.origin, s.requests[0].seq}
	maps.DeleteFunc(s.doubts.sentIn, func(_ eventKey, id requestID) bool { return s.doubts.wasMissed(id) })
	s.rewind()
	s.returnFrom(0)
	return true
}
