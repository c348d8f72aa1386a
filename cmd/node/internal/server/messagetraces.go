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
	return messageTrace{m.relay.Trace(relay.Filter{MType: f.MType, SubID: f.SubID, MEID: f.MEID, Sender: f.Sender}, count)}
}

type messageTrace struct{ *relay.Trace }

// Next waits for the next traced message. The returned function waits for its outcome and converts it.
func (m messageTrace) Next(ctx context.Context) (settle func(context.Context) api.MessageTrace, err error) {
	seen, err := m.Trace.Next(ctx)
	return func(ctx context.Context) api.MessageTrace {
		seen.Settle(ctx)
		return messageTraced(seen)
	}, err
}

func (m messageTrace) End() { m.Trace.End() }

func messageTraced(seen *relay.Traced) api.MessageTrace {
	out := api.MessageTrace{
		Time: seen.At.UTC(), Came: seen.Came.String(), MType: seen.Type, SubID: seen.SubID, MEID: seen.MEID, Source: seen.Source, App: seen.App, Peer: seen.Peer,
		Size: seen.Size, Record: seen.Record, Owner: seen.Owner, Ours: seen.Ours, Copies: make([]api.MessageCopy, len(seen.Copies)),
	}
	if seen.Lost {
		out.Reason = seen.Reason.String()
	}
	for i, c := range seen.Copies {
		out.Copies[i] = copyTraced(c)
	}
	return out
}

func copyTraced(c *relay.Copy) api.MessageCopy {
	out := api.MessageCopy{Group: c.Group, To: c.To, Outcome: api.Outcome{
		Outcome: c.Fate.String(), QueuedBefore: c.Before, Delivered: c.Delivered, Dropped: map[string]uint64{}, LastError: c.LastError,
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
