package client

import (
	"errors"
	"slices"
	"sync"
	"syscall"

	"floe/transport/delivery"
	"floe/transport/internal/tcpinfo"
)

// unacked tracks the oneway events that were written to a connection until the peer's host acknowledges them.
//
// Offsets count only the bytes of batches. Heartbeats, TLS and WebSocket add to what the kernel reports as
// unacknowledged, so an event may be confirmed late, but never early.
type unacked struct {
	socket tcpinfo.Socket

	mu      sync.Mutex
	written int64
	runs    []run // oldest first
	trimAt  int   // len(runs) above which trim is called
}

// run is a group of events for one receiver. end is the stream offset just after the last of them.
type run struct {
	receiver *delivery.Receiver
	events   int
	end      int64
}

// exactRuns is how many of the oldest runs are never merged.
const exactRuns = 128

// add records the oneway events in the first n bytes of a batch.
func (u *unacked) add(b *batch, n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, p := range b.parts {
		s, ok := p.source.(*subscriber)
		if !ok || !s.awaitsAcks {
			continue
		}
		for p.to > p.from && b.entries[p.to-1].end > n {
			p.to--
		}
		if events := countOneway(b.entries[p.from:p.to]); events > 0 {
			u.runs = append(u.runs, run{s.receiver, events, u.written + int64(b.entries[p.to-1].end)})
		}
	}
	u.written += int64(n)
	if len(u.runs) > u.trimAt {
		u.trim()
	}
}

// trim merges the newer runs by receiver, which limits the memory of a busy or stalled connection.
func (u *unacked) trim() {
	u.confirm()
	if len(u.runs) > exactRuns {
		newer := byReceiver(u.runs[exactRuns:])
		u.runs = slices.Delete(u.runs, exactRuns, len(u.runs))
		for r, events := range newer {
			u.runs = append(u.runs, run{r, events, u.written})
		}
	}
	u.trimAt = max(exactRuns, 2*len(u.runs))
}

func byReceiver(runs []run) map[*delivery.Receiver]int {
	events := make(map[*delivery.Receiver]int)
	for _, r := range runs {
		events[r.receiver] += r.events
	}
	return events
}

// refresh reports newly acknowledged events to their receivers.
func (u *unacked) refresh() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.confirm()
}

func (u *unacked) confirm() {
	if len(u.runs) == 0 {
		return
	}
	pending, err := u.socket.Unacked()
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.ENOPROTOOPT) { // gVisor returns the latter
		pending = 0 // without kernel support, written means delivered
	} else if err != nil {
		return
	}
	n := 0
	for ; n < len(u.runs) && u.runs[n].end <= u.written-int64(pending); n++ {
		u.runs[n].receiver.Acked(u.runs[n].events)
	}
	u.runs = slices.Delete(u.runs, 0, n)
}

// empty reports whether every event was acknowledged at the last refresh.
func (u *unacked) empty() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.runs) == 0
}

// used reports whether the connection has ever carried oneway events.
func (u *unacked) used() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.trimAt > 0
}

// abandon counts the remaining events as dropped. It is called after the connection has closed.
func (u *unacked) abandon(cause error) {
	u.mu.Lock()
	left := u.runs
	u.runs = nil
	u.mu.Unlock()
	for r, events := range byReceiver(left) {
		r.Abandon(events, cause)
		reportDropped(r, events, cause)
	}
}

// reportDropped lists the events that were dropped with a connection in the status, if this node closed that connection. A
// peer that exits or crashes is expected to miss events.
func reportDropped(r *delivery.Receiver, events int, cause error) {
	switch {
	case errors.Is(cause, ErrClosed):
		r.ReportDisconnect(events, "the node stopped before their arrival was confirmed")
	case errors.Is(cause, errHostUnresponsive):
		r.ReportDisconnect(events, "its host stopped acknowledging data, so its connection was closed")
	case errors.Is(cause, errTimeout), errors.Is(cause, errIdle), isTimeout(cause):
		r.ReportDisconnect(events, "it did not respond, so its connection was closed; for longer pauses, raise --send-timeout")
	}
}
