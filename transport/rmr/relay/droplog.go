package relay

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"floe/transport/rmr/proto"
)

// dropMessages holds the log message for each drop reason that is logged.
var lostTo = map[Reason]string{
	NoEntry:      "message dropped, no route for its type",
	UnknownMEID:  "message dropped, its MEID has no owner",
	DeadEndpoint: "message dropped, no endpoint is reachable",
	NoTopic:      "message dropped, there is no such topic",
	TooLarge:     "message dropped, it is too large for an event",
}

// logDrop logs an unroutable message, rate-limited per sender address and reason.
func (ln *listener) lost(from netip.Addr, why Reason, m *proto.Message, peer net.Addr, more ...any) {
	message, known := lostTo[why]
	if !known {
		return
	}
	withheld, ok := ln.gate.May(message, from, time.Now())
	if !ok {
		return
	}
	ln.gate.Write(withheld, message, slices.Concat(about(m), more, []any{"peer", peer})...)
}

// logUnreachable logs a message that was dropped because its endpoint is unreachable, rate-limited per endpoint.
func (r *Relay) cutOff(endpoint string, m *proto.Message) {
	const message = "message dropped, its endpoint can't be reached"
	if withheld, ok := r.log.May(message, endpoint, time.Now()); ok {
		r.log.Write(withheld, message, append(about(m), "endpoint", endpoint)...)
	}
}

func about(m *proto.Message) []any {
	return []any{"type", m.Type, "subid", m.SubID, "meid", string(m.MEID), "source", string(m.Src)}
}
