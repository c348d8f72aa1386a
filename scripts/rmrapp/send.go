package rmrapp

import (
	"context"
	"errors"
	"fmt"
	"time"

	"floe/routing"
	"floe/transport/rmr/proto"
)

// State is the library's result code for a send.
type State int

// The possible results.
const (
	OK         State = 0  // the kernel accepted the message
	NoEndpoint State = 2  // no route, an empty group, or an unreachable endpoint
	SendFailed State = 5  // the connection broke, or was full during a reply
	Retry      State = 10 // the socket is full
)

// String returns the state's name.
func (s State) String() string {
	switch s {
	case OK:
		return "ok"
	case NoEndpoint:
		return "no endpoint"
	case SendFailed:
		return "send failed"
	case Retry:
		return "retry"
	}
	return fmt.Sprintf("state %d", int(s))
}

// Sent is the outcome of a send.
type Sent struct {
	State State
	To    []string // the endpoints that were sent a copy, in order
	Err   error    // the error of the last copy that failed, or nil
}

var (
	errNoEntry    = errors.New("no entry for the type and subscription id")
	errEmptyEntry = errors.New("the entry has no endpoint for the message")
)

// Send routes m by the App's table, with one copy to one member of each group. It sets the source and clears the call
// flag and call id, as the library does. It blocks while it dials, and until a write that has begun is complete.
func (a *App) Send(ctx context.Context, m proto.Message) Sent {
	m.ClearCall()
	r := a.current()
	ctx, cancel := r.bind(ctx)
	defer cancel()
	return r.send(ctx, &m)
}

func (r *incarnation) send(ctx context.Context, m *proto.Message) Sent {
	e, groups := r.groups(m.Type, m.SubID, string(m.MEID))
	switch {
	case e == nil:
		return Sent{State: NoEndpoint, Err: errNoEntry}
	case len(groups) == 0:
		return Sent{State: NoEndpoint, Err: errEmptyEntry}
	}
	out := Sent{}
	for i, members := range groups {
		to := members[r.nextMember(e, i, len(members))]
		state, err := r.copyTo(ctx, to, m, sendWait)
		if err != nil {
			out.Err = fmt.Errorf("%s: %w", to, err)
		} else {
			out.To = append(out.To, to)
		}
		out.State = state
	}
	if len(out.To) > 0 {
		out.State = OK
	}
	return out
}

func (r *incarnation) copyTo(ctx context.Context, to string, m *proto.Message, wait time.Duration) (State, error) {
	c, err := r.data.connToSource(ctx, to)
	if err != nil {
		return NoEndpoint, err
	}
	switch err := c.send(ctx, m, wait); {
	case err == nil:
		return OK, nil
	case errors.Is(err, errBlocked):
		return Retry, err
	default:
		return SendFailed, err
	}
}

// nextMember returns the round-robin index for a group. The library's counter has 16 bits and skips groups of one.
func (r *incarnation) nextMember(e *routing.Entry, group, members int) int {
	if members < 2 {
		return 0
	}
	r.sending.Lock()
	defer r.sending.Unlock()
	counters := r.counters[e]
	if counters == nil {
		counters = make([]uint16, len(e.Groups))
		r.counters[e] = counters
	}
	counters[group]++
	return int(counters[group]-1) % members
}

// pruneCounters drops the round-robin counters of entries that are no longer in the table.
func (r *incarnation) pruneCounters() {
	r.sending.Lock()
	defer r.sending.Unlock()
	for e := range r.counters {
		if r.reader.Lookup(e.Key.MType, e.Key.SubID) != e {
			delete(r.counters, e)
		}
	}
}

// SendTo sends m to an endpoint without using the table, like the library's wormhole.
func (a *App) SendTo(ctx context.Context, to string, m proto.Message) error {
	m.ClearCall()
	r := a.current()
	ctx, cancel := r.bind(ctx)
	defer cancel()
	_, err := r.copyTo(ctx, to, &m, 0)
	return err
}
