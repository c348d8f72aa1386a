package client

import (
	"encoding/json"

	"floe/transport/delivery"
)

// linkNote is what a link to another floe cluster keeps across a restart, so
// that the other side recognizes a batch that it has received already.
type linkNote struct {
	Origin   string
	Sequence uint64
	// Address is the node that may have the batch; empty if it was never written.
	Address string
}

// Suspend implements [delivery.Resumable].
func (s *link) Suspend() (held []*delivery.Event, note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.repeat {
		return nil, nil
	}
	n := linkNote{Origin: s.origin, Sequence: s.seq, Address: s.preferred}
	if s.wrote {
		n.Address = s.last.hostPort()
	}
	note, _ = json.Marshal(n) // text and a number cannot fail
	return s.flight, note
}

// Resume implements [delivery.Resumable].
func (s *link) Resume(held []*delivery.Event, note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := (linkNote{}); json.Unmarshal(note, &n) == nil {
		s.origin, s.seq, s.preferred = n.Origin, n.Sequence, n.Address
	}
	s.flight, s.repeat = held, len(held) > 0
}

// Suspend implements [delivery.Resumable].
func (s *subscriber) Suspend() (held []*delivery.Event, note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	note, _ = json.Marshal(s.orphan) // addresses cannot fail
	return nil, note
}

// Resume implements [delivery.Resumable].
func (s *subscriber) Resume(_ []*delivery.Event, note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = json.Unmarshal(note, &s.orphan) // without one, nothing is waited for
}
