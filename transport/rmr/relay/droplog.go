package relay

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"floe/transport/rmr/proto"
)

// lostTo are the lines about messages that go nowhere, by reason.
var lostTo = map[Reason]string{
	NoEntry:      "message dropped, no route for its type",
	UnknownMEID:  "message dropped, its MEID has no owner",
	DeadEndpoint: "message dropped, no endpoint is reachable",
	NoTopic:      "message dropped, there is no such topic",
	TooLarge:     "message dropped, it is too large for an event",
}

// lost tells of a message that goes nowhere. One line stands for all that an
// address lost for the same reason meanwhile.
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

// cutOff tells of a message that was dropped as its endpoint can't be reached. One line stands
// for all that were for that endpoint meanwhile.
func (r *Relay) cutOff(endpoint string, m *proto.Message) {
	const message = "message dropped, its endpoint can't be reached"
	if withheld, ok := r.log.May(message, endpoint, time.Now()); ok {
		r.log.Write(withheld, message, append(about(m), "endpoint", endpoint)...)
	}
}

func about(m *proto.Message) []any {
	return []any{"type", m.Type, "subid", m.SubID, "meid", string(m.MEID), "source", string(m.Src)}
}
