package client

import (
	"encoding/json"
	"net/netip"
	"time"

	"floe/transport/delivery"
)

// linkNote is the state that a link to another floe cluster saves across a restart, so that the peer can still detect a
// duplicate batch.
type linkNote struct {
	Origin   string
	Sequence uint64
	// Address names the node that may already have the batch. It is empty if the batch was never written.
	Address string
}

// Suspend implements [delivery.Resumable].
func (s *link) Suspend() (held []*delivery.Event, note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// The manifest holds one ordinary request of this node. Anything else is stored in the spool.
	if s.path.inherited || s.path.asks || len(s.requests) > 1 || s.receiver.Durable() {
		s.recall()
	}
	if s.sent == len(s.requests) {
		return nil, s.doubts.save()
	}
	n := linkNote{Origin: s.origin, Sequence: s.requests[0].seq, Address: s.preferred}
	if s.wrote {
		n.Address = s.last.hostPort()
	}
	note, _ = json.Marshal(n) // cannot fail for strings and a number
	return s.requests[0].events, note
}

// Resume implements [delivery.Resumable].
func (s *link) Resume(held []*delivery.Event, note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := (linkNote{}); json.Unmarshal(note, &n) == nil {
		s.origin, s.seq, s.preferred = n.Origin, n.Sequence, n.Address
	}
	s.doubts.load(note)
	if len(held) > 0 {
		s.requests = []request{{events: held, seq: s.seq}}
	}
}

// Suspend implements [delivery.Resumable].
func (s *subscriber) Suspend() (held []*delivery.Event, note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	note, _ = json.Marshal(s.orphan) // cannot fail for addresses
	return nil, note
}

// Resume implements [delivery.Resumable].
func (s *subscriber) Resume(_ []*delivery.Event, note []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = json.Unmarshal(note, &s.orphan) // without a valid note there is no orphan to wait for
}

// CrashNote returns the note for Resume that applies if the process dies now: the kernel then closes the current
// connection, which makes it an orphan.
func (s *subscriber) CrashNote() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.orphan
	if s.conn != nil {
		o = orphanOf(s.conn)
	}
	if !o.Local.IsValid() {
		return nil
	}
	note, _ := json.Marshal(o) // cannot fail for addresses
	return note
}

// orphan identifies a connection that was closed when the last process ended, when the subscriber may not have read all of its
// events. The kernel keeps delivering those, and events on a new connection would overtake them.
type orphan struct{ Local, Remote netip.AddrPort }

func orphanOf(c *conn) (o orphan) {
	o.Local, _ = netip.ParseAddrPort(c.raw.LocalAddr().String()) // awaitOrphan ignores the zero value
	o.Remote, _ = netip.ParseAddrPort(c.raw.RemoteAddr().String())
	return o
}

// awaitOrphan waits until the subscriber has drained and closed the orphaned connection, or until the kernel times it
// out, which takes a few minutes at most.
func (s *sender) awaitOrphan() {
	s.mu.Lock()
	o := s.orphan
	s.mu.Unlock()
	for o.Local.IsValid() && o.lingers() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-s.client.ctx.Done():
			return
		}
	}
}
