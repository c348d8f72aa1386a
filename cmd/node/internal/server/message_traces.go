package server

import (
	"context"

	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/rmr/relay"
)

// messageTraces implements http.MessageTraces on top of the relay.
type messageTraces struct{ relay *relay.Relay }

func (m messageTraces) Trace(f api.MessageFilter, count int) http.MessageTrace {
	filter := relay.Filter{MType: f.MType, SubID: f.SubID, MEID: f.MEID, Sender: f.Sender}
	return messageTrace{m.relay.Trace(filter, count)}
}

type messageTrace struct{ *relay.Trace }

// Next waits for the next traced message. The returned function waits for its outcome and converts it.
func (m messageTrace) Next(ctx context.Context) (settle func(context.Context) api.MessageTrace, err error) {
	traced, err := m.Trace.Next(ctx)
	return func(ctx context.Context) api.MessageTrace {
		traced.Settle(ctx)
		return apiMessageTrace(traced)
	}, err
}

func (m messageTrace) End() { m.Trace.End() }

func apiMessageTrace(traced *relay.Traced) api.MessageTrace {
	out := api.MessageTrace{
		Time: traced.At.UTC(), Came: traced.Came.String(), MType: traced.Type, SubID: traced.SubID, MEID: traced.MEID,
		Source: traced.Source, App: traced.App, Peer: traced.Peer, Size: traced.Size,
		Record: traced.Record, Owner: traced.Owner, Ours: traced.Ours,
		Copies: make([]api.MessageCopy, len(traced.Copies)),
	}
	if traced.Lost {
		out.Reason = traced.Reason.String()
	}
	for i, c := range traced.Copies {
		out.Copies[i] = apiMessageCopy(c)
	}
	return out
}

func apiMessageCopy(c *relay.Copy) api.MessageCopy {
	out := api.MessageCopy{Group: c.Group, To: c.To, Outcome: api.Outcome{
		Outcome: c.Fate.String(), QueuedBefore: c.Before, Delivered: c.Delivered, Dropped: map[string]uint64{},
		LastError: c.LastError,
	}}
	for _, p := range c.Passed {
		out.PassedOver = append(out.PassedOver, api.PassedOver{Endpoint: p.Member, Why: p.Why})
	}
	for _, reason := range relay.Reasons() {
		if n := c.Dropped[reason]; n > 0 {
			out.Dropped[reason.String()] = n
		}
	}
	return out
}
