package http

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/routeload"
)

// endpoint is a row of the endpoint table. Routing, access control, query
// validation, openapi.json and docs/reference/http-endpoints.md all derive from that table.
type endpoint struct {
	pattern string   // for http.ServeMux
	id      string   // the OpenAPI operationId
	role    fsm.Role // the minimum role; if unset, every request is rejected
	grant   rule     // what a caller with a grant needs; if unset, every such caller is rejected
	audited bool     // set if it changes something outside the Raft log, and so needs its own audit line
	probe   bool     // set if the metrics listener serves it too
	local   bool     // set if it concerns only this node, and must work while the node joins a cluster
	summary string
	plan    handler // if set, it serves the same request at PATH/plan, and changes nothing
	params  []param
	handler
}

// public is the role of an endpoint that needs no authentication.
const public fsm.Role = "none"

// services holds the handlers, grouped by resource. Each service has only the dependencies that it uses.
type services struct {
	topics   *topicService
	groups   *groupService
	links    *linkService
	clusters *clusterService
	scripts  *applyService
	imports  *importService
	events   *eventService
	failed   *failedService
	clients  *clientService
	routes   *routeService
	apps     *appService
	history  *historyService
	backups  *backupService
	traffic  *trafficService
	debug    []endpoint
	traces   []endpoint
	members  *memberService
	settings *settingService
	tokens   *tokenService
	grants   *grantService
	health   *healthService
	certs    *certificateService
	planner  *planner
}

func newServices(c Config, r *replica, streams *streamer, log hclog.Logger) *services {
	routes := &routeService{replica: r, loader: routeload.New(r), apps: c.Apps, refuseReserved: c.RefuseReserved}
	grants := &grantService{replica: r, tls: c.TLS != nil, principals: c.Principals, clients: c.Clients,
		listCertificates: c.ListCertificates, memberCertificates: c.MemberCertificates}
	incoming := newIncomingService(c, r)
	plans := &planner{replica: r, backlogs: c.Backlogs, clusters: c.Clusters, incoming: incoming, clients: c.Clients,
		census: grants.census, tls: c.TLS != nil, transient: c.Transient}
	grants.planner = plans
	events := &eventService{replica: r, streams: streams, events: c.Events, patterns: c.Patterns, converter: c.Converter,
		values: c.Values, sizeMax: c.EventSizeMax, redeliver: c.Redeliver}
	return &services{
		planner: plans,
		topics:  &topicService{replica: r, figures: c.Figures, planner: plans},
		groups:  &groupService{replica: r, planner: plans, clients: c.Clients, workers: c.Workers},
		links: &linkService{replica: r, clusters: c.Clusters, figures: c.Figures, planner: plans, sizeMax: c.EventSizeMax,
			findIceTopic: c.FindIceTopic, warnOfIceLink: c.IceLinkWarning, probeIceLink: c.ProbeIceLink},
		clusters: &clusterService{replica: r, clusters: c.Clusters},
		scripts:  &applyService{replica: r, routes: routes, planner: plans, grants: grants, probeIceLink: c.ProbeIceLink},
		imports:  &importService{replica: r, readOldManager: c.OldManager, export: c.ExportIceStorm},
		events:   events,
		failed:   newFailedService(c, r, events),
		clients:  &clientService{replica: r, clients: c.Clients},
		routes:   routes,
		apps:     &appService{replica: r, apps: c.Apps},
		history:  &historyService{replica: r, planner: plans, streams: streams},
		backups: &backupService{replica: r, planner: plans, program: c.Program, tls: c.TLS != nil, log: log,
			peerAddress: c.PeerAddress, findOriginal: c.FindOriginal},
		traffic:  &trafficService{replica: r, figures: c.Figures, natives: c.Natives, allNodes: c.Traffic},
		debug:    debugEndpoints(c.Flags),
		traces:   traceEndpoints(c, r, incoming, streams),
		members:  &memberService{replica: r, nodes: c.Nodes, backlogs: c.Backlogs},
		settings: &settingService{settings: c.Settings},
		tokens:   &tokenService{replica: r, planner: plans, tls: c.TLS != nil},
		grants:   grants,
		health:   &healthService{nodes: c.Nodes, serving: c.Serving},
		certs:    &certificateService{known: c.ListCertificates},
	}
}

// endpointTable returns all endpoints. After a change, regenerate the documents:
//
//	go test ./transport/http -run TestGeneratedFiles -update
func endpointTable(s *services, metrics http.Handler) []endpoint {
	var (
		name      = aString.named("name", "the exact name").require()
		topic     = aString.named("topic", "a topic name")
		limit     = aCount.named("limit", "the maximum number of results")
		ifVersion = anIndex.named("if_version", "fail unless the routes are at this version")
		mtype     = anInt32.named("mtype", "the message type")
		subid     = anInt32.named("subid", "the subscription id, -1 for none")
		meid      = aString.named("meid", "the message's MEID")
		sender    = aString.named("sender", "the sender's `HOST:PORT`")
		who       = aString.named("who", "the principal, such as `token:NAME` or an address range").require()
		dryRun    = aBool.named("check", "only report what would change")
		widening  = aBool.named(allowWidening, "remove it even if that widens access")
		seeing    = needs(access.See, "topic")

		failedFile = []param{aString.named("node", "the file's `node`").require(), aString.named("id", "its `id`").require(),
			aString.named("topic", "its `topic`, which a caller with a grant must give"), anIndex.named("to", "its `to`").require()}
	)
	return withPlans([]endpoint{
		{pattern: "GET /v1/topics", id: "listTopics", role: fsm.RoleRead, grant: needs(access.See, "name"),
			handler: read(s.topics.list).withResponse(jsonType, []api.Topic{}, api.Topic{}),
			summary: "List topics, sorted by name.",
			params: []param{aString.named("name", "return only this topic, as an object"),
				aString.named("after", "the last name of the previous page"), limit,
				aPattern.named("match", "only topics that match this pattern")}},
		{pattern: "POST /v1/topics", id: "createTopic", role: fsm.RoleOperate, grant: byHandler,
			handler: withBody(s.topics.create, bodyLimit, "name"),
			summary: "Create a topic."},
		{pattern: "POST /v1/topics/batch", id: "createTopics", role: fsm.RoleOperate, grant: byHandler,
			handler: withBody(s.topics.createEach, bodyLimit, "names"),
			summary: "Create topics in order, until one fails. Its outcome then has an `error`."},
		{pattern: "DELETE /v1/topics", id: "destroyTopic", role: fsm.RoleOperate, grant: needs(access.Manage, "name"),
			handler: call(s.topics.destroy), plan: call(s.topics.planDestroy),
			summary: "Delete a topic with its links and subscriptions.",
			params:  []param{name, aBool.named("force", "delete it even if a route leads to it")}},
		{pattern: "GET /v1/links", id: "listLinks", role: fsm.RoleRead, grant: seeing,
			handler: read(s.links.list),
			summary: "List links. Those that leave the cluster include this node's counters.", params: []param{topic}},
		{pattern: "POST /v1/links", id: "link", role: fsm.RoleOperate, grant: byHandler,
			handler: s.links.linkHandler(),
			summary: "Create a link, or change its cost or address with `replace`. `at` is the address of another Ice server."},
		{pattern: "POST /v1/links/batch", id: "changeLinks", role: fsm.RoleOperate, grant: byHandler,
			handler: withBody(s.links.changeEach, bodyLimit, "changes"),
			summary: "Link and unlink local topics in order, until one change fails. Its outcome then has an `error`."},
		{pattern: "DELETE /v1/links", id: "unlink", role: fsm.RoleOperate, grant: needs(access.Manage, "from"),
			handler: call(s.links.unlink), plan: previewOf(s.planner, s.links.unlinkOp),
			summary: "Delete a link.",
			params: []param{aString.named("from", "the source topic").require(),
				aString.named("to", "the target, as listed").require(),
				aBool.named("messages", "the target is an RMR message type, `MTYPE[/SUBID]`")}},
		{pattern: "GET /v1/subscribers", id: "listSubscribers", role: fsm.RoleRead, grant: seeing,
			handler: read(s.topics.listSubscribers),
			summary: "List Ice subscribers, durable queue groups and links, with this node's counters. `GET /v1/clients` has all protocols.",
			params:  []param{topic.repeat()}},
		{pattern: "GET /v1/subscribers/counts", id: "countSubscribers", role: fsm.RoleRead, grant: seeing,
			handler: call(s.clients.countSubscribers),
			summary: "Count each topic's subscribers, of all nodes and protocols. Works without a leader.",
			params:  []param{topic.repeat()}},
		{pattern: "DELETE /v1/subscribers", id: "unsubscribe", role: fsm.RoleOperate,
			grant:   needs(access.Manage, "topic"),
			handler: call(s.topics.unsubscribe), plan: previewOf(s.planner, s.topics.unsubscribeOp),
			summary: "Remove a subscriber, or the durable queue group `group/NAME`.",
			params:  []param{topic.require(), aString.named("identity", "the subscriber's Ice identity").require()}},
		{pattern: "GET /v1/groups", id: "listGroups", role: fsm.RoleRead, grant: seeing,
			handler: readIn(s.groups.list),
			summary: "List the durable queue groups, with their workers and backlogs on all nodes.",
			params:  []param{topic.repeat()}},
		{pattern: "POST /v1/groups", id: "addGroup", role: fsm.RoleOperate, grant: byHandler,
			handler: withBody(s.groups.add, bodyLimit, "topic", "name"), plan: withBody(s.groups.planAdd, bodyLimit, "topic", "name"),
			summary: "Declare a durable queue group, or set its prefetch."},
		{pattern: "DELETE /v1/groups", id: "removeGroup", role: fsm.RoleOperate, grant: needs(access.Manage, "topic"),
			handler: call(s.groups.remove), plan: previewOf(s.planner, s.groups.removeOp),
			summary: "Remove a durable queue group, and discard its backlog.",
			params:  []param{topic.require(), name}},
		{pattern: "GET /v1/graph", id: "graph", role: fsm.RoleRead, grant: byHandler,
			handler: read(s.topics.graph),
			summary: "Return all topics and links at one index."},
		{pattern: "POST /v1/apply", id: "apply", role: fsm.RoleOperate, grant: byHandler,
			handler: withBody(s.scripts.apply, bulkLimit, "script"),
			summary: "Apply a graph script atomically."},
		{pattern: "POST /v1/apply/files", id: "applyFiles", role: fsm.RoleRead, grant: byHandler,
			handler: withBody(s.scripts.applyFiles, filesLimit, "files"),
			summary: "Validate scripts and route files together, and apply each atomically. " +
				"Without `check`, or for an undo file, this needs the role `operate`. Grants need the role `cluster`."},
		{pattern: "GET /v1/export", id: "export", role: fsm.RoleRead, grant: byHandler,
			handler: call(s.scripts.export),
			summary: "Return the configuration as sorted text files. Grants need the role `cluster`."},
		{pattern: "POST /v1/import/icestorm", id: "importIceStorm", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.imports.iceStorm, importLimit, "instance"),
			summary: "Import topics, links and subscribers from IceStorm. `check` is a dry run."},
		{pattern: "GET /v1/export/icestorm", id: "exportIceStorm", role: fsm.RoleOperate, grant: ungranted,
			handler: call(s.imports.exportIceStorm),
			summary: "Export topics, links and subscribers for `icestormdb --import`.",
			params: []param{
				aString.named("manager", "the endpoints or `@ADAPTER` of IceStorm's topic manager, if not the cluster's"),
				aString.named("publish", "the same for its Publish adapter")}},
		{pattern: "GET /v1/clusters", id: "listClusters", role: fsm.RoleRead, grant: ungranted,
			handler: read(s.clusters.list),
			summary: "List the federated clusters."},
		{pattern: "POST /v1/clusters", id: "addCluster", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.clusters.add, bodyLimit, "name", "addresses"),
			summary: "Add a federated cluster, or update its addresses."},
		{pattern: "DELETE /v1/clusters", id: "removeCluster", role: fsm.RoleOperate, grant: ungranted,
			handler: removal(func(q query) fsm.Op { return fsm.DropCluster{Name: q.Get("name")} }),
			summary: "Remove a federated cluster that no link leads to.", params: []param{name}},
		{pattern: "POST /v1/events", id: "publish", role: fsm.RolePublish, grant: byHandler,
			handler: withBody(s.events.publish, s.events.eventLimit(), "topic|subject"),
			summary: "Publish an event on a `topic` or a `subject`. The payload is `text`, `data` in base64, or the `args` of an `operation`."},
		{pattern: "POST /v1/events/batch", id: "publishBatch", role: fsm.RolePublish, grant: byHandler,
			handler: withBody(s.events.publishBatch, s.events.batchLimit(), "topic|subject"),
			summary: "Publish one event per payload, in order. An error's `line` is the position of the first payload that was not published."},
		{pattern: "POST /v1/events/lines", id: "publishLines", role: fsm.RolePublish, grant: byHandler,
			handler: call(s.events.publishLines).withRequest(textType),
			summary: "Publish one event per line, in order. Each line is a body of `POST /v1/events`. An error's `line` is the first that was not published."},
		{pattern: "GET /v1/events", id: "subscribe", role: fsm.RoleRead, grant: streaming,
			handler: stream(s.events.subscribe, linesType, api.Event{}),
			summary: "Stream the events of topics, or of the subjects that match patterns.",
			params: []param{topic.repeat(), aPattern.named("match", "a pattern, in place of `topic`").repeat(),
				aBool.named("values", "add `call` or `undecoded` to each event's line, if the cluster has Slice definitions"),
				aBool.named("args", "send each event's `args` in place of its `data`, or add `undecoded`")}},
		{pattern: "GET /v1/values", id: "listValues", role: fsm.RoleRead, grant: needs(access.Subscribe, "topic"),
			handler: stream(s.events.listValues, jsonType, api.Values{}),
			summary: "List one page of the latest values of a topic, from this node's copy. Works without a leader.",
			params: []param{topic.require(), aString.named("key", "only the values of this `floe.key`"),
				aString.named("search", "only the keys that contain this text, in any case"),
				aString.named("from", "the first key, such as the `next` of the previous page"),
				aValueLimit.named("limit", fmt.Sprintf("the most keys, by default %d; a page also ends at 4 MiB of values", usualValueKeys)),
				aBool.named("values", "add `call` or `undecoded` to each value, if the cluster has Slice definitions"),
				aBool.named("args", "send each value's `args` in place of its `data`, or add `undecoded`")}},
		{pattern: "POST /v1/events/stop", id: "stopStream", role: fsm.RoleRead, grant: byHandler,
			handler: call(s.events.stop),
			summary: "End an event stream of this node after the events that are queued for it.",
			params:  []param{aString.named("stream", "the header `Floe-Stream` of the stream's response").require()}},
		{pattern: "GET /v1/clients", id: "listClients", role: fsm.RoleRead, grant: seeing,
			handler: call(s.clients.list),
			summary: "List one page of the clients of all nodes and protocols. Works without a leader.",
			params: []param{aString.named("topic", "only the subscribers of this name, which need not be a topic"),
				aPattern.named("match", "only clients with a subscription that overlaps this pattern"),
				aProtocol.named("protocol", "`nats`, `http`, `ice`, `rmr`, or `group` for durable queue groups").repeat(),
				aString.named("node", "only this node's clients"), aString.named("id", "only this client"),
				oneOf("id", "backlog").named("sort", "`id`, or `backlog` for the largest first"),
				aPageSize.named("limit", "the size of the page: 100 by default, at most 1000"),
				aString.named("after", "the `next` of the previous page"),
				aBool.named("rates", "false skips the rates, which can take half a second")}},
		{pattern: "DELETE /v1/clients", id: "disconnect", role: fsm.RoleOperate, grant: byHandler, audited: true,
			handler: call(s.clients.disconnect),
			summary: "Close a client's connection.", params: []param{aString.named("id", "the client's id").require()}},

		{pattern: "GET /v1/routes", id: "showRoutes", role: fsm.RoleRead, grant: ungranted,
			handler: read(s.routes.show).withResponse(textType),
			summary: "Return the route table and MEID map as a route file. The header `Floe-Routes-Version` has their version.",
			params:  []param{aBool.named("loaded", "omit derived routes")}},
		{pattern: "POST /v1/routes", id: "loadRoutes", role: fsm.RoleOperate, grant: ungranted,
			handler: call(s.routes.load).withRequest(textType),
			summary: "Load a route file atomically.",
			params:  []param{ifVersion, aBool.named("leave_out", "skip invalid records, and blocks with a wrong count")}},
		{pattern: "POST /v1/routes/check", id: "checkRoutes", role: fsm.RoleRead, grant: ungranted,
			handler: call(s.routes.check).withRequest(textType),
			summary: "Validate a route file."},
		{pattern: "POST /v1/routes/diff", id: "diffRoutes", role: fsm.RoleRead, grant: ungranted,
			handler: call(s.routes.diff).withRequest(textType),
			summary: "Show what loading a route file would change."},
		{pattern: "GET /v1/routes/lookup", id: "lookupRoute", role: fsm.RoleRead, grant: ungranted,
			handler: readIn(s.routes.lookup),
			summary: "Show where a message would go, and why.", params: []param{mtype.require(), subid, meid, sender}},
		{pattern: "GET /v1/routes/types", id: "listMessageTypes", role: fsm.RoleRead, grant: ungranted,
			handler: read(s.routes.listTypes),
			summary: "List the names of RMR message types: the well-known ones, and those of `--nbi-config`."},
		{pattern: "GET /v1/routes/relay", id: "showRelay", role: fsm.RoleRead, grant: ungranted,
			handler: read(s.apps.showRelay),
			summary: "Show which message types are relayed through floe."},
		{pattern: "POST /v1/routes/relay", id: "setRelay", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.apps.setRelay, bodyLimit, "on"),
			summary: "Turn relaying on or off, for one `mtype` or for all."},
		{pattern: "GET /v1/routes/standby", id: "showStandby", role: fsm.RoleRead, grant: ungranted,
			handler: read(s.apps.showStandby),
			summary: "Show whether the route manager is in standby."},
		{pattern: "POST /v1/routes/standby", id: "setStandby", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.apps.setStandby, bodyLimit, "on"),
			summary: "Turn standby on or off. In standby, no node sends route tables."},
		{pattern: "GET /v1/routes/listeners", id: "listListeners", role: fsm.RoleRead, grant: ungranted,
			handler: read(s.apps.listListeners),
			summary: "List the added addresses of RMR applications that wait for floe to connect."},
		{pattern: "POST /v1/routes/listeners", id: "addListeners", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.apps.addListeners, bodyLimit, "addresses"),
			summary: "Send route tables to these control addresses."},
		{pattern: "DELETE /v1/routes/listeners", id: "removeListeners", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.apps.removeListeners, bodyLimit, "addresses"),
			summary: "Remove listeners. All must be in the list."},
		{pattern: "GET /v1/apps", id: "listApps", role: fsm.RoleRead, grant: ungranted,
			handler: call(s.apps.list),
			summary: "List RMR applications, with the table versions sent and acknowledged."},
		{pattern: "DELETE /v1/apps", id: "forgetApp", role: fsm.RoleOperate, grant: ungranted,
			handler: call(s.apps.forget), plan: call(s.apps.planForget),
			summary: "Forget an RMR application: its registration, and the routes of its RIC subscriptions.",
			params:  []param{name, aBool.named("force", "forget it even if it is connected")}},
		{pattern: "GET /v1/meids", id: "listMEIDs", role: fsm.RoleRead, grant: ungranted,
			handler: read(s.routes.listMEIDs).withResponse(jsonType, []api.MEID{}, api.MEID{}),
			summary: "List MEIDs, sorted by name.",
			params: []param{aString.named("meid", "return only this MEID, as an object"),
				aString.named("owner", "only MEIDs of this `HOST:PORT`"),
				aString.named("prefix", "only MEIDs with this prefix"), limit}},
		{pattern: "POST /v1/meids", id: "setMEIDs", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.routes.setMEIDs, meidsLimit, "owner", "meids"),
			summary: "Assign MEIDs to an owner.", params: []param{ifVersion}},
		{pattern: "DELETE /v1/meids", id: "deleteMEIDs", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.routes.deleteMEIDs, meidsLimit, "meids"),
			summary: "Delete MEIDs. Unknown MEIDs are ignored.", params: []param{ifVersion}},
		{pattern: "POST /v1/import/rtmgr", id: "importRouteManager", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.imports.routeManager, bulkLimit, "texts"),
			summary: "Import rtmgr's configuration file, its `getdebuginfo` response, or both. `check` is a dry run."},

		{pattern: "GET /v1/policies", id: "listPolicies", role: fsm.RoleRead, grant: byHandler,
			handler: read(s.topics.listPolicies),
			summary: "List the delivery policies, sorted by pattern."},
		{pattern: "POST /v1/policies", id: "setPolicy", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.topics.setPolicy, bodyLimit, "pattern"), plan: withBody(s.topics.planSetPolicy, bodyLimit, "pattern"),
			summary: "Make the topics that match a pattern durable, let them hold their latest values, or limit the age of their events."},
		{pattern: "DELETE /v1/policies", id: "removePolicy", role: fsm.RoleOperate, grant: ungranted,
			handler: call(s.topics.removePolicy), plan: call(s.topics.planRemovePolicy),
			summary: "Remove a policy.", params: []param{aString.named("pattern", "the policy's pattern").require()}},
		{pattern: "GET /v1/slice", id: "showSlice", role: fsm.RoleRead, grant: ungranted,
			handler: read(s.scripts.showSlice),
			summary: "Return the Slice definitions: files, interface choices and operations."},
		{pattern: "POST /v1/slice", id: "loadSlice", role: fsm.RoleOperate, grant: ungranted,
			handler: withBody(s.scripts.loadSlice, sliceLimit, "files"),
			summary: "Replace the Slice definitions. `check` is a dry run."},
		{pattern: "DELETE /v1/slice", id: "removeSlice", role: fsm.RoleOperate, grant: ungranted,
			handler: call(s.scripts.removeSlice),
			summary: "Remove the Slice definitions.",
			params:  []param{dryRun, aString.named("if_plan", "fail unless the changes are those of this dry run's `plan`")}},
		{pattern: "GET /v1/failed", id: "listFailed", role: fsm.RoleOperate, grant: needs(access.Manage, "topic"),
			handler: readIn(s.failed.list),
			summary: "List the files of failed events on all nodes, for the topics that the caller may manage.",
			params:  []param{topic, aString.named("receiver", "only this subscriber or link, as listed")}},
		{pattern: "GET /v1/failed/events", id: "readFailed", role: fsm.RoleOperate, grant: byHandler,
			handler: call(s.failed.read),
			summary: "Return about 1 MiB of a listed file, which is a recording. Repeat it until `last` is true, or `to` is reached.",
			params:  slices.Concat(failedFile, []param{anIndex.named("from", "its `from`, plus the bytes read so far").require()})},
		{pattern: "POST /v1/failed/replay", id: "replayFailed", role: fsm.RoleOperate, grant: byHandler, audited: true,
			handler: call(s.failed.replay), params: failedFile,
			summary: "Move the events of a listed file to their receiver's backlog. Repeat it while `more` is true. " +
				"An error's `line` is the first that stays."},
		{pattern: "DELETE /v1/failed", id: "discardFailed", role: fsm.RoleOperate, grant: byHandler, audited: true,
			handler: call(s.failed.discard), params: failedFile,
			summary: "Delete the events of a listed file. Repeat it while `more` is true."},

		{pattern: "GET /v1/history", id: "history", role: fsm.RoleRead, grant: seeing,
			handler: read(s.history.list),
			summary: "List the latest changes (100 by default), with who requested them and when.",
			params: []param{topic, limit, anIndex.named("before", "list only the changes before this index"),
				aBool.named("all", "include changes that nodes made by themselves")}},
		{pattern: "GET /v1/watch", id: "watch", role: fsm.RoleRead, grant: byHandler,
			handler: stream(s.history.watch, eventsType, api.Record{}, api.Progress{}, api.Gap{}),
			summary: "Stream changes as server-sent events.",
			params: []param{anIndex.named("from",
				"start after this index instead of now; the header `Last-Event-ID` overrides it")}},
		{pattern: "POST /v1/revert", id: "revert", role: fsm.RoleOperate, grant: byHandler,
			handler: withBody(s.history.revert, bodyLimit, "to"),
			summary: "Revert the graph and the routes to an earlier index. `check` is a dry run."},
		{pattern: "GET /v1/backup", id: "backup", role: fsm.RoleOperate, grant: ungranted,
			handler: stream(s.backups.backup, bytesType),
			summary: "Download a backup of the cluster, as one file with a checksum."},
		{pattern: "POST /v1/restore", id: "restore", role: fsm.RoleCluster, grant: ungranted,
			handler: call(s.backups.restore).withRequest(bytesType), plan: call(s.backups.planRestore).withRequest(bytesType),
			summary: "Restore a backup into a cluster that no user has changed yet.",
			params: []param{
				aBool.named("with_access", "take the backup's tokens and grants, or leave them out; by default, they are taken unless the cluster's are newer"),
				aBool.named("replace", "restore even if users have changed the cluster; take a backup of it first"),
				aBool.named("standby", "be in standby afterwards, even if the backup's cluster does not respond"),
				aBool.named("takeover", "take over another cluster's RMR applications, Ice subscribers and links; "+
					"in a plan, search for that cluster, as the restore does, and report the result"),
			}},

		{pattern: "GET /v1/traffic", id: "traffic", role: fsm.RoleRead, grant: seeing,
			handler: call(s.traffic.traffic),
			summary: "Return this node's counters by topic and link.", params: []param{topic.repeat()}},
		{pattern: "GET /v1/top", id: "top", role: fsm.RoleRead, grant: byHandler,
			handler: call(s.traffic.top),
			summary: "Return the counters of all nodes, summed by topic, link, endpoint and route.",
			params: []param{aString.named("topic", "list this topic even if it is not among the 1,000 busiest").repeat(),
				aBool.named("wide", "list the 10,000 busiest topics")}},
	}, s.traces, []endpoint{
		{pattern: "GET /v1/members", id: "members", role: fsm.RoleRead, grant: byHandler, local: true,
			handler: call(s.members.list),
			summary: "List the nodes. Works without a leader."},
		{pattern: "GET /v1/status", id: "status", role: fsm.RoleRead, grant: byHandler, local: true,
			handler: call(s.members.visibleStatus),
			summary: "Return the cluster's status and problems. Works without a leader."},
		{pattern: "POST /v1/join", id: "join", role: fsm.RoleCluster, grant: ungranted, audited: true,
			handler: withBody(s.members.join, bodyLimit, "addresses"),
			summary: "Make this node join a cluster."},
		{pattern: "POST /v1/leave", id: "leave", role: fsm.RoleCluster, grant: ungranted, audited: true,
			handler: call(s.members.leave),
			summary: "Make this node leave its cluster, hand over its backlogs and exit.",
			params:  []param{aBool.named("force", "leave even if no member can take its durable events")}},
		{pattern: "GET /v1/handover", id: "getHandover", role: fsm.RoleRead, grant: ungranted,
			handler: call(s.members.handover),
			summary: "Show how far a node that left or was removed has handed over its backlogs.",
			params:  []param{aString.named("node", "the node's id").require()}},
		{pattern: "POST /v1/remove", id: "remove", role: fsm.RoleCluster, grant: ungranted, audited: true,
			handler: withBody(s.members.remove, bodyLimit, "id"),
			summary: "Remove a node from the cluster."},
		{pattern: "POST /v1/transfer", id: "transfer", role: fsm.RoleCluster, grant: ungranted, audited: true,
			handler: withBody(s.members.transfer, bodyLimit),
			summary: "Transfer leadership."},
		{pattern: "POST /v1/drain", id: "drain", role: fsm.RoleCluster, grant: ungranted, audited: true, local: true,
			handler: withBody(s.members.drain, bodyLimit),
			summary: "Drain this node, or return it to service with `undo`."},
		{pattern: "GET /v1/settings", id: "listSettings", role: fsm.RoleRead, grant: ungranted, local: true,
			handler: call(s.settings.list),
			summary: "List this node's runtime settings."},
		{pattern: "POST /v1/settings", id: "changeSetting", role: fsm.RoleCluster, grant: ungranted, audited: true,
			local: true, handler: withBody(s.settings.change, bodyLimit, "name", "value"),
			summary: "Change a setting until this node stops."},
		{pattern: "GET /v1/keys", id: "listKeys", role: fsm.RoleCluster, grant: ungranted,
			handler: call(s.members.listKeys),
			summary: "List the ids of the gossip encryption keys, and the nodes that have and use them."},
		{pattern: "POST /v1/keys", id: "changeKeys", role: fsm.RoleCluster, grant: ungranted, audited: true,
			handler: withBody(s.members.changeKeys, bodyLimit, "do"),
			summary: "Add, use or remove a gossip encryption key on all nodes."},
		{pattern: "GET /v1/tokens", id: "listTokens", role: fsm.RoleCluster, grant: ungranted,
			handler: read(s.tokens.list),
			summary: "List tokens, without their secrets."},
		{pattern: "POST /v1/tokens", id: "addToken", role: fsm.RoleCluster, grant: ungranted,
			handler: withBody(s.tokens.add, bodyLimit), plan: withBody(s.tokens.planAdd, bodyLimit),
			summary: "Create an access token or a join token. Only this response contains its secret."},
		{pattern: "POST /v1/tokens/secrets", id: "renewToken", role: fsm.RoleCluster, grant: ungranted,
			handler: withBody(s.tokens.renew, bodyLimit),
			summary: "Give an access token a new secret, which only this response contains. Its other secrets stay valid."},
		{pattern: "DELETE /v1/tokens/secrets", id: "retireSecrets", role: fsm.RoleCluster, grant: ungranted,
			handler: call(s.tokens.retire), plan: previewOf(s.tokens.planner, s.tokens.retireOp),
			summary: "End all secrets of an access token but the newest.", params: []param{name}},
		{pattern: "DELETE /v1/tokens", id: "removeToken", role: fsm.RoleCluster, grant: ungranted,
			handler: call(s.tokens.remove), plan: call(s.tokens.planRemove),
			summary: "Remove a token and its grant.", params: []param{name, widening}},
		{pattern: "GET /v1/access", id: "listGrants", role: fsm.RoleCluster, grant: ungranted,
			handler: read(s.grants.list),
			summary: "List the grants, sorted by principal."},
		{pattern: "POST /v1/access", id: "setGrant", role: fsm.RoleCluster, grant: ungranted,
			handler: withBody(s.grants.set, bodyLimit, "who"),
			summary: "Replace a principal's grant, and remove the Ice subscriptions that it does not permit.",
			params:  []param{dryRun}},
		{pattern: "DELETE /v1/access", id: "revokeGrant", role: fsm.RoleCluster, grant: ungranted,
			handler: call(s.grants.revoke),
			summary: "Remove a principal's grant, so that the access default applies.", params: []param{who, dryRun, widening}},
		{pattern: "GET /v1/access/policy", id: "getAccessPolicy", role: fsm.RoleCluster, grant: ungranted,
			handler: readIn(s.grants.policy),
			summary: "Show the access default, the known principals without a grant, and the revoked certificates."},
		{pattern: "POST /v1/access/default", id: "setAccessDefault", role: fsm.RoleCluster, grant: ungranted,
			handler: withBody(s.grants.setDefault, bodyLimit, "default"), params: []param{dryRun},
			summary: "Allow or deny access for principals without a grant, and list the clients that lose it."},
		{pattern: "POST /v1/access/revoked", id: "revokeCertificate", role: fsm.RoleCluster, grant: ungranted,
			handler: withBody(s.grants.revokeCertificate, bodyLimit, "id"), params: []param{dryRun},
			summary: "Revoke a certificate, and remove the Ice subscriptions that were made with it."},
		{pattern: "GET /v1/access/certificates", id: "listCertificates", role: fsm.RoleCluster, grant: ungranted,
			handler: readIn(s.certs.list),
			summary: "List the certificates that running nodes have seen or that Ice subscriptions record."},
		{pattern: "GET /v1/access/check", id: "checkAccess", role: fsm.RoleCluster, grant: ungranted,
			handler: readIn(s.grants.check),
			summary: "Show whether a principal may perform an action on a topic.",
			params: []param{who,
				anAction.named("action", "`publish`, `subscribe` or `manage`").require(), topic.require()}},
	}, s.debug, []endpoint{
		{pattern: "GET /healthz", id: "healthz", role: public, probe: true, handler: raw(healthz, textType),
			summary: "Liveness: 200 while the process is working."},
		{pattern: "GET /readyz", id: "readyz", role: public, probe: true, handler: raw(s.health.readyz, textType),
			summary: "Readiness: 200 while caught up with a leader, able to store changes, and neither draining nor waiting for a vote, otherwise 503 with the reason."},
		{pattern: "GET /readyz/traffic", id: "readyzTraffic", role: public, probe: true,
			handler: raw(s.health.readyzTraffic, textType),
			summary: "200 while the node accepts events and messages, even without quorum; otherwise 503 with the reason."},
		{pattern: "GET /metrics", id: "metrics", role: public, probe: true, handler: raw(metrics.ServeHTTP, textType),
			summary: "Return metrics in the Prometheus text format."},
		{pattern: "GET /openapi.json", id: "describe", role: public,
			handler: raw(serveOpenAPI, jsonType, map[string]any{}),
			summary: "Return the OpenAPI 3.1 description of this API."},
	})
}

// withPlans joins the rows, and adds one for each plan. It has the parameters and the access rules of its change.
func withPlans(rows ...[]endpoint) (all []endpoint) {
	for _, e := range slices.Concat(rows...) {
		all = append(all, e)
		if e.plan.serve != nil {
			all = append(all, endpoint{pattern: e.pattern + "/plan", id: e.id + "Plan", role: e.role, grant: e.grant, params: e.params,
				handler: e.plan, summary: "Show the consequences of `" + e.pattern + "`, and change nothing."})
		}
	}
	return all
}
