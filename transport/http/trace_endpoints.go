package http

import (
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
)

// traceEndpoints returns the rows of the endpoint table for traces.
func traceEndpoints(c Config, r *replica, streams *streamer) []endpoint {
	traces := &traceService{replica: r, figures: c.Figures, natives: c.Natives, endpoints: c.Endpoints}
	live := &liveTraceService{replica: r, streams: streams, explainer: traces,
		eventTraces: c.EventTraces, messageTraces: c.MessageTraces, slots: make(chan struct{}, maxTraces)}
	var (
		topic     = aString.named("topic", "a topic name")
		mtype     = anInt32.named("mtype", "the message type")
		subid     = anInt32.named("subid", "the subscription id, -1 for none")
		meid      = aString.named("meid", "the message's MEID")
		sender    = aString.named("sender", "the sender's `HOST:PORT`")
		seeing    = needs(access.See, "topic")
		receiving = needs(access.Subscribe, "topic")
		count     = aTraceCount.named("count", "how many to trace, up to 1000 (default 1)")
		wait      = aTraceTime.named("for", "how long to wait, up to `1h` (default `60s`)")
	)
	return []endpoint{
		{pattern: "GET /v1/trace/topic", id: "traceTopic", role: fsm.RoleRead, grant: seeing,
			handler: read(traces.traceTopic),
			summary: "Show who would receive an event, and which links would block it.",
			params: []param{topic.require(), anInt32.named("cost", "the event's cost"),
				aPair.named("context", "a context entry, `KEY=VALUE`").repeat()}},
		{pattern: "GET /v1/trace/topic/next", id: "traceEvents", role: fsm.RoleRead, grant: receiving,
			handler: stream(live.serve(live.events), linesType, api.TraceLine{}),
			summary: "Stream what happens to the next events that arrive at this node.",
			params:  []param{topic.require(), count, wait}},
		{pattern: "GET /v1/trace/message", id: "traceMessage", role: fsm.RoleRead, grant: ungranted,
			handler: read(traces.traceMessage),
			summary: "Show where a message would go, with the state of its sender and endpoints.",
			params:  []param{mtype.require(), subid, meid, sender}},
		{pattern: "GET /v1/trace/message/next", id: "traceMessages", role: fsm.RoleRead, grant: ungranted,
			handler: stream(live.serve(live.messages), linesType, api.TraceLine{}),
			summary: "Stream what happens to the next RMR messages that arrive at this node.",
			params:  []param{mtype, subid, meid, sender, count, wait}},
	}
}
