package relay

import (
	"context"
	"time"

	"floe/routing"
	"floe/transport/rmr/proto"
	"floe/transport/trace"
)

// Filter selects the messages to trace. The zero value selects all.
type Filter struct {
	// MType and SubID match the message's fields. Nil matches any value.
	MType, SubID *int32
	// MEID matches the message's MEID. Empty matches any value.
	MEID string
	// Sender matches the message's source, its source IP, or the name of the application that has either. Empty matches
	// any sender.
	Sender string
}

func (f *Filter) matches(m *proto.Message, from *origin) bool {
	return (f.MType == nil || *f.MType == m.Type) && (f.SubID == nil || *f.SubID == m.SubID) &&
		(f.MEID == "" || f.MEID == string(m.MEID)) &&
		(f.Sender == "" || f.Sender == from.Source || f.Sender == from.Address || f.Sender == from.Name)
}

// Came is the way in which a message reached the relay.
type Came int

const (
	// Sent means that an application sent it on an inbound connection.
	Sent Came = iota
	// FromEvent means that this node made it from an event.
	FromEvent
	// AsAnswer means that it arrived as a reply on an outbound connection.
	AsAnswer
)

var cameNames = [...]string{"sent", "event", "answer"}

// String returns the name used in traces.
func (c Came) String() string { return cameNames[c] }

// Traced is the trace record of one message.
type Traced struct {
	At          time.Time
	Came        Came
	Type, SubID int32
	MEID        string
	// Source is the message's source field. App is the registered application with that source, if any. Peer is the
	// remote address of the connection.
	Source, App, Peer string
	// Size is the frame's size in bytes.
	Size int
	// Record is the route entry that matched, or empty if none did. Owner is the owner of the MEID, if the entry routes
	// by MEID.
	Record, Owner string
	// Lost is true if the message had no destination, or if all its destinations were topics and none accepted it.
	// Reason is then the cause.
	Lost   bool
	Reason Reason
	// Ours is true for an alarm or health check without a route, which floe handled itself.
	Ours bool
	// Copies has one record for each endpoint group.
	Copies []*Copy

	watches []*trace.Watch[Filter, *Traced]
}

// Trace starts to trace the next count messages that match f. Call End on the result when done.
func (r *Relay) Trace(f Filter, count int) *Trace { return r.watches.Begin(f, count) }

// Trace yields a record for each matching message that reaches the relay.
type Trace = trace.Watch[Filter, *Traced]

// newRecord starts the trace record of a message, or returns nil if no trace wants it.
func (r *Relay) newRecord(m *proto.Message, came Came, sender *origin) *Traced {
	var wanted []*Trace
	for _, w := range r.watches.All() {
		if w.Filter.matches(m, sender) && w.Wants() {
			wanted = append(wanted, w)
		}
	}
	if wanted == nil {
		return nil
	}
	return &Traced{
		At: time.Now(), Came: came, Type: m.Type, SubID: m.SubID, MEID: string(m.MEID),
		Source: string(m.Src), App: sender.Name, Size: int(m.Size()), watches: wanted,
	}
}

// end passes the record to the traces that wanted it. Its arguments are the results of router.route.
func (t *Traced) end(reason Reason, ok bool) {
	if t == nil {
		return
	}
	t.Lost, t.Reason = !ok, reason
	if t.Came == Sent && !ok && reason == NoEntry && (t.Type == typeAlarm || t.Type == typeHealth) {
		t.Lost, t.Ours = false, true
	}
	if ok {
		t.Reason, t.Lost = t.publishFailure()
	}
	size := 1
	for _, c := range t.Copies {
		size += 1 + len(c.Passed)
	}
	for i, w := range t.watches {
		record := t
		if i+1 < len(t.watches) { // Settle modifies the record, so each trace needs its own
			record = t.clone()
		}
		w.Tell(record, size)
	}
}

// publishFailure reports whether all copies were for topics and none was published, and returns the first copy's
// reason.
func (t *Traced) publishFailure() (Reason, bool) {
	for _, c := range t.Copies {
		if _, topic := routing.Topic(c.To); !topic || c.Fate != Dropped {
			return 0, false
		}
	}
	for _, reason := range []Reason{NoTopic, TooLarge} {
		if len(t.Copies) > 0 && t.Copies[0].Dropped[reason] > 0 {
			return reason, true
		}
	}
	return 0, false
}

func (t *Traced) clone() *Traced {
	c := *t
	c.Copies = make([]*Copy, len(t.Copies))
	for i, one := range t.Copies {
		c.Copies[i] = new(*one)
	}
	return &c
}

// byEntry records the route entry that matched.
func (t *Traced) byEntry(e *routing.Entry) {
	if t != nil {
		t.Record = e.String()
	}
}

// Settle waits until the outcome of every copy is known, until two seconds after the message arrived, or until ctx is
// done.
func (t *Traced) Settle(ctx context.Context) { trace.Settle(ctx, t.At, t.settled) }

func (t *Traced) settled() bool {
	all := true
	for _, c := range t.Copies {
		all = c.poll() && all
	}
	return all
}
