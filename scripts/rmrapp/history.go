package rmrapp

import (
	"fmt"
	"time"

	"floe/routing"
)

// Event records a table that an App applied or refused.
type Event struct {
	At          time.Time
	Incarnation int          // 1 before the first restart
	Conn        int          // number of the connection, unique within the App
	Peer        string       // the connection's remote address
	Asked       bool         // it arrived on the connection of the App's request
	Kind        routing.Kind // the type of its start record
	ID          string       // the id in its start record, if any
	Applied     bool         // false if it was refused
	Answer      string       // the acknowledgement's payload, including the NUL
	// Unsent is the reason why the acknowledgement was not sent, or "". It may be set shortly after the event appears.
	Unsent string
}

// String formats the event for test output.
func (e Event) String() string {
	verb := "refused"
	if e.Applied {
		verb = "applied"
	}
	return fmt.Sprintf("%s %d/%d %s %s %q from %s %s",
		e.At.Format("05.000000"), e.Incarnation, e.Conn, verb, e.Kind, e.ID, e.Peer, e.Unsent)
}

// Kind classifies a Fault.
type Kind string

// The kinds of fault.
const (
	// Crash is a table text that crashes a real application.
	Crash Kind = "crash"
	// Jam is a message other than a table on the control port. It makes the library loop for ever.
	Jam Kind = "jam"
	// Unread is a control message with a call id but no call flag. The library drops it as a stray response.
	Unread Kind = "unread"
	// Frame is a malformed frame, on which the library crashes or hangs. The App closes the connection.
	Frame Kind = "frame"
	// Interleaved is a table message that arrived while another open connection had an incomplete table.
	Interleaved Kind = "interleaved"
	// Spliced is a record that continues the incomplete table of a closed connection.
	Spliced Kind = "spliced"
	// CutRecord is a record that is split between two messages.
	CutRecord Kind = "cut record"
	// CutText is text after a NUL, which the library does not read.
	CutText Kind = "cut text"
	// Ignored is an end without a start, a delta before the first full table, a record outside a table, or an unknown
	// record type.
	Ignored Kind = "ignored"
	// EmptyMember is a group with an empty endpoint. The library crashes when it sends to that endpoint.
	EmptyMember Kind = "empty member"
	// SecondAnswer is a message that needs two acknowledgements. Either two tables end in it, or it makes the App drop
	// an incomplete table and also ends another. The library sends the second acknowledgement without a transaction id.
	// If the message has no source, that acknowledgement and all later ones are lost.
	SecondAnswer Kind = "second answer"
	// DataPort is a table that was sent to the data port.
	DataPort Kind = "table on the data port"
)

// Fault records input that would crash, hang or mislead a real application.
type Fault struct {
	At          time.Time
	Incarnation int
	Conn        int
	Peer        string
	Kind        Kind
	Text        string // details
}

// String formats the fault for test output.
func (f Fault) String() string {
	return fmt.Sprintf("%s %d/%d %s from %s: %s", f.At.Format("05.000000"), f.Incarnation, f.Conn, f.Kind, f.Peer, f.Text)
}

// Stats holds the counters since the App was created.
type Stats struct {
	// Asked counts table requests. Received counts messages to the data port, including responses. Dropped counts those
	// that found the queue full.
	Asked, Received, Dropped uint64
	// Queries counts the empty updates without an id, which only ask for the id of the last table. They are not events.
	Queries uint64
	// Late counts the responses that matched no waiting call.
	Late uint64
	// Faults and Events count all entries, including those that Config.Keep has discarded.
	Faults, Events uint64
}

// History returns the events so far, oldest first.
func (a *App) History() []Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := make([]Event, len(a.events))
	for i, e := range a.events {
		out[i] = *e
	}
	return out
}

// Last returns the latest event, if there is one.
func (a *App) Last() (Event, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.events) == 0 {
		return Event{}, false
	}
	return *a.events[len(a.events)-1], true
}

// Faults returns the faults so far, oldest first.
func (a *App) Faults() []Fault {
	a.mu.Lock()
	defer a.mu.Unlock()
	return append([]Fault(nil), a.faults...)
}

// Stats returns the counters.
func (a *App) Stats() Stats {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stats
}

// addEvent adds e to the history and returns the stored copy.
func (a *App) addEvent(e Event) *Event {
	a.mu.Lock()
	defer a.mu.Unlock()
	e.At = time.Now()
	a.stats.Events++
	a.events = keepLast(append(a.events, &e), a.cfg.Keep)
	a.changedLocked()
	return &e
}

// markUnsent records why an event was not acknowledged.
func (a *App) markUnsent(e *Event, why string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	e.Unsent = why
	a.changedLocked()
}

// fault records a fault in the input from c.
func (c *conn) fault(k Kind, format string, args ...any) {
	a := c.port.app
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stats.Faults++
	a.faults = keepLast(append(a.faults, Fault{
		At: time.Now(), Incarnation: c.port.incarnation, Conn: c.number, Peer: c.peer(),
		Kind: k, Text: fmt.Sprintf(format, args...),
	}), a.cfg.Keep)
	a.changedLocked()
}

func keepLast[T any](list []T, limit int) []T {
	if limit > 0 && len(list) > limit {
		return append(list[:0], list[len(list)-limit:]...)
	}
	return list
}

func (a *App) count(change func(*Stats)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&a.stats)
	a.changedLocked()
}

// CheckRising returns an error if the versions of the applied tables decreased within one incarnation. version extracts
// the version from a table id.
func CheckRising(events []Event, version func(id string) (uint64, error)) error {
	var newest uint64
	incarnation := 0
	for _, e := range events {
		if !e.Applied {
			continue
		}
		v, err := version(e.ID)
		if err != nil {
			return fmt.Errorf("%v: %w", e, err)
		}
		if e.Incarnation == incarnation && v < newest {
			return fmt.Errorf("%v: version %d after %d", e, v, newest)
		}
		newest, incarnation = v, e.Incarnation
	}
	return nil
}

// LastAcked returns the latest event whose table was applied and acknowledged, if there is one.
func LastAcked(events []Event) (Event, bool) {
	for i := len(events) - 1; i >= 0; i-- {
		if e := events[i]; e.Applied && e.Unsent == "" {
			return e, true
		}
	}
	return Event{}, false
}
