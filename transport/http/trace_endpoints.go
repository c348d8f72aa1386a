package http

import (
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
)

// traceEndpoints returns the rows of the endpoint table for traces and incoming links, and registers their peer calls.
func traceEndpoints(c Config, r *replica, incoming *incomingService, streams *streamer) []endpoint {
	traces := &traceService{
		workers: c.Workers, strictCost: c.StrictCost, apps: c.Apps, nodes: c.Nodes,
		replica: r, incoming: incoming, figures: c.Figures, natives: c.Natives, endpoints: c.Endpoints, clients: c.Clients,
	}
	live := &liveTraceService{replica: r, streams: streams, peers: c.Peers, tracer: &localTracer{
		replica: r, explainer: traces, events: c.EventTraces, messages: c.MessageTraces,
		own: make(chan struct{}, maxTraces), remote: make(chan struct{}, maxRemoteTraces),
	}}
	serveTraces(streams.stopping, c.Peers, live.tracer)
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
		{pattern: "GET /v1/links/incoming", id: "listIncomingLinks", role: fsm.RoleRead, grant: seeing,
			handler: call(incoming.list),
			summary: "List links by their target, including those from other clusters.", params: []param{topic}},
		{pattern: "GET /v1/trace/topic", id: "traceTopic", role: fsm.RoleRead, grant: seeing,
			handler: call(traces.traceTopic),
			summary: "Show who would receive an event, which links would filter it, and which links lead to the topic.",
			params: []param{aString.named("topic", "a topic name, or a subject that has subscribers").require(),
				anInt32.named("cost", "the event's cost"),
				aPair.named("context", "a context entry, `KEY=VALUE`").repeat()}},
		{pattern: "GET /v1/trace/topic/next", id: "traceEvents", role: fsm.RoleRead, grant: receiving,
			handler: stream(live.events, linesType, api.TraceLine{}),
			summary: "Stream what happens to the next events that arrive at any node.",
			params:  []param{topic.require(), count, wait}},
		{pattern: "GET /v1/trace/message", id: "traceMessage", role: fsm.RoleRead, grant: ungranted,
			handler: readIn(traces.traceMessage),
			summary: "Show where a message would go, with the state of its sender and endpoints.",
			params:  []param{mtype.require(), subid, meid, sender}},
		{pattern: "GET /v1/trace/message/next", id: "traceMessages", role: fsm.RoleRead, grant: ungranted,
			handler: stream(live.messages, linesType, api.TraceLine{}),
			summary: "Stream what happens to the next RMR messages that arrive at any node.",
			params:  []param{mtype, subid, meid, sender, count, wait}},
	}
}
