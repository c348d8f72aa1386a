package metrics

import (
	"cmp"
	"slices"
	"strconv"

	"floe/fsm"
	"floe/transport/rmr/manager"
	"floe/transport/rmr/relay"
)

// MaxEndpoints, MaxRoutes and maxApps limit the endpoints, routes and applications that get their own series. Further
// endpoints and routes are summed under empty labels.
const (
	MaxEndpoints = 1000
	MaxRoutes    = 1000
	maxApps      = 10_000
)

var (
	messagesOffered   = counter("floe_messages_offered_total", "RMR messages offered to receivers, counted per message and receiver.")
	messagesDelivered = counter("floe_messages_delivered_total", "RMR messages delivered: written to their endpoint, or published on a topic.")
	messagesDropped   = counter("floe_messages_dropped_total", "RMR messages dropped, by reason.", "reason")
	messagesQueued    = gauge("floe_messages_queued", "RMR messages that wait for an endpoint or are being written.")
	messagesPublished = counter("floe_messages_published_total", "RMR messages that became events of topics.")

	messagesReceived = counter("floe_messages_received_total", "RMR messages received.", "listener")
	routeMessages    = counter("floe_route_messages_total", "RMR messages routed, by message type and subscription id; copies count once.", "mtype", "subid")

	endpointConnected = gauge("floe_endpoint_connected", "1 while there is a connection to an endpoint.", "endpoint")
	badAnswers        = counter("floe_endpoint_bad_input_total", "Connections to RMR endpoints closed for bad input.")
	endpointOffered   = counter("floe_endpoint_offered_total", "RMR messages offered to an endpoint.", "endpoint")
	endpointDelivered = counter("floe_endpoint_delivered_total", "RMR messages delivered to an endpoint.", "endpoint")
	endpointDropped   = counter("floe_endpoint_dropped_total", "RMR messages of an endpoint that were dropped, for any reason.", "endpoint")
	endpointQueued    = gauge("floe_endpoint_queued", "RMR messages that wait for an endpoint or are being written.", "endpoint")
	endpointBytes     = gauge("floe_endpoint_queued_bytes", "Bytes of the RMR messages that wait for an endpoint.", "endpoint")
	endpointDead      = gauge("floe_endpoint_dead", "1 while route groups skip an endpoint.", "endpoint")

	alarmsRaised = counter("floe_app_alarms_total", "Alarms in which an RMR application reported dropping messages.", "app")
	alarmActive  = gauge("floe_app_alarm", "1 while an RMR application reports dropping messages.", "app")

	tableVersion = gauge("floe_table_version", "Raft index of the last change to the tables sent to RMR applications.")
	appsCount    = gauge("floe_apps", "Registered RMR applications.")
	appAcked     = gauge("floe_app_version_acked", "Table version that an application acknowledged, as committed by the cluster.", "app")
	appSent      = gauge("floe_app_version_sent", "Last table version that this node sent to an application.", "app")
	appAnswered  = gauge("floe_app_version_answered", "Last table version that an application acknowledged to this node.", "app")
	appAge       = gauge("floe_app_age_seconds", "Time since an application served by this node last acknowledged a table or, if never, requested one.", "app")
	appFailing   = gauge("floe_app_failing", "1 if this node's last exchange with an application failed.", "app")
	withdrawn    = gauge("floe_endpoints_withdrawn", "Endpoints withdrawn from route groups because two nodes cannot reach them.")
	nodesOut     = gauge("floe_nodes_out", "Nodes that serve no RMR applications because they are unreachable.")
)

// messages exports the relay's counters. In every scrape, offered = delivered + dropped + queued.
func (s samples) messages(stats relay.Stats) {
	s.put(messagesOffered, float64(stats.Total.Offered))
	s.put(messagesDelivered, float64(stats.Total.Delivered))
	s.put(messagesQueued, float64(stats.Total.Queued))
	s.put(messagesPublished, float64(stats.Published))
	s.put(badAnswers, float64(stats.BadAnswers))
	s.routes(stats.Routes)
	for _, reason := range relay.Reasons() {
		s.put(messagesDropped, float64(stats.Total.Dropped[reason]), reason.String())
	}
	for _, a := range stats.Alarms {
		s.put(alarmsRaised, float64(a.Times), a.Source)
		s.put(alarmActive, boolValue(a.Raised), a.Source)
	}
	slices.SortFunc(stats.Endpoints, func(a, b relay.EndpointStats) int {
		return cmp.Or(cmp.Compare(b.Queued+b.Lost(), a.Queued+a.Lost()), cmp.Compare(a.Name, b.Name))
	})
	var rest relay.EndpointStats
	for i, e := range stats.Endpoints {
		if i < MaxEndpoints {
			s.endpoint(&e)
			continue
		}
		rest.Offered += e.Offered
		rest.Delivered += e.Delivered
		rest.Dropped[relay.QueueFull] += e.Lost()
		rest.Queued += e.Queued
		rest.QueuedBytes += e.QueuedBytes
	}
	if len(stats.Endpoints) > MaxEndpoints {
		s.endpoint(&rest)
	}
}

// routes exports the message counts of the busiest routes.
func (s samples) routes(all []relay.RouteStats) {
	slices.SortStableFunc(all, func(a, b relay.RouteStats) int { return cmp.Compare(b.Messages, a.Messages) })
	var rest uint64
	for i, r := range all {
		if i < MaxRoutes {
			s.put(routeMessages, float64(r.Messages), strconv.Itoa(int(r.MType)), strconv.Itoa(int(r.SubID)))
			continue
		}
		rest += r.Messages
	}
	if len(all) > MaxRoutes {
		s.put(routeMessages, float64(rest), "", "")
	}
}

func (s samples) endpoint(e *relay.EndpointStats) {
	s.put(endpointOffered, float64(e.Offered), e.Name)
	s.put(endpointDelivered, float64(e.Delivered), e.Name)
	s.put(endpointDropped, float64(e.Lost()), e.Name)
	s.put(endpointQueued, float64(e.Queued), e.Name)
	s.put(endpointBytes, float64(e.QueuedBytes), e.Name)
	if e.Name != "" { // the sum of the remaining endpoints has no state
		s.put(endpointDead, boolValue(e.Dead), e.Name)
		s.put(endpointConnected, boolValue(e.Connected), e.Name)
	}
}

// apps exports the replicated state of all RMR applications, and the local state of those that this node serves.
func (s samples) apps(v *fsm.View, served []manager.AppStatus) {
	for _, a := range served[:min(len(served), maxApps)] {
		s.put(appSent, float64(a.VersionSent), a.Name)
		s.put(appAnswered, float64(a.VersionAcked), a.Name)
		s.put(appAge, a.AgeSeconds, a.Name)
		s.put(appFailing, boolValue(a.Error != ""), a.Name)
	}
	s.put(tableVersion, float64(v.TableVersion()))
	s.put(appsCount, float64(len(v.Apps)))
	s.put(withdrawn, float64(len(v.Distribution.Dead)))
	for i := range min(len(v.Apps), maxApps) {
		s.put(appAcked, float64(v.Apps[i].Acked), v.Apps[i].Name)
	}
}
