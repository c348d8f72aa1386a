package main

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"floe/routing"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// growthShapes returns all states. Each graph has the topics hub and spare, and most have t.0, t.1 and so on.
func growthShapes() []*growthShape {
	return []*growthShape{
		graphShape("flat", topics.MaxTopics-2, ""),
		graphShape("hub", topics.MaxFanout, "link hub t.%d"),
		graphShape("fan-in", topics.MaxTopics-2, "link t.%d hub"),
		subscriberShape(), spreadShape(), routeShape(), meidShape(), grantShape(), linkPairShape(), readerShape(),
		planShape(), undoShape(), iceLinkShape(), clusterLinkShape(),
	}
}

// oneItem returns an operation whose cost should not grow with the state.
func oneItem(name string, do growthStep) growthOp {
	return growthOp{name: name, table: growthItemTable, do: do}
}

// allItems returns an operation whose work grows with the state, such as a read that lists or sums all receivers of
// a topic.
func allItems(name string, before, do, after growthStep) growthOp {
	return growthOp{name: name, table: growthWorkTable, before: before, do: do, after: after}
}

func pairOf(name string, op, against growthOp) growthOp {
	op.name, op.table, op.against = name, growthPairTable, &against
	return op
}

func calling(request string, body any) growthStep {
	return func(g *growthNode) { g.call(request, body) }
}

func inOrder(steps ...growthStep) growthStep {
	return func(g *growthNode) {
		for _, step := range steps {
			step(g)
		}
	}
}

// reading returns a row in table t for each path.
func reading(t *table, paths ...string) (ops []growthOp) {
	for _, path := range paths {
		ops = append(ops, growthOp{name: "GET " + path, table: t, do: calling("GET "+path, nil)})
	}
	return ops
}

// numberedLines formats a line for each number below n.
func numberedLines(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format+"\n", i)
	}
	return b.String()
}

func publishing(topic string) growthStep {
	return calling("POST /v1/events", `{"text":"x","topic":"`+topic+`"}`)
}

var createAndDestroy = inOrder(calling("POST /v1/topics", api.NewTopic{Name: "t.new"}), calling("DELETE /v1/topics?name=t.new", nil))

// buildRow names the row that builds a shape's state.
const buildRow = "build"

// withCommonOps surrounds the operations of a shape with those of all shapes. open opens its receivers after a start.
func withCommonOps(build, open growthStep, ops ...[]growthOp) []growthOp {
	backup := func(g *growthNode) { g.saved = g.call("GET /v1/backup", nil) }
	beforeRestore := func(g *growthNode) {
		if g.saved == nil {
			backup(g)
		}
		g.startEmpty()
	}
	restore := func(g *growthNode) { g.call("POST /v1/restore?takeover=true", string(g.saved)) }
	return slices.Concat([]growthOp{
		allItems(buildRow, (*growthNode).startEmpty, build, nil),
		oneItem("create and destroy a topic", createAndDestroy),
		allItems("start", (*growthNode).snapshot, func(g *growthNode) { g.restart() }, open),
		allItems("GET /v1/backup", nil, backup, nil),
	}, reading(growthWorkTable, "/v1/export"), slices.Concat(ops...), []growthOp{
		allItems("restore", beforeRestore, restore, nil),
	})
}

// graphOps returns the operations of all graphs. hub is the table for reads that involve the receivers of that topic.
func graphOps(hub *table, from, to string) []growthOp {
	link := func(g *growthNode) { g.apply("link "+from+" "+to, false) }
	return slices.Concat(
		reading(growthItemTable, "/v1/topics?name=hub", "/v1/topics?limit=2", "/v1/links/incoming?topic=spare",
			"/v1/subscribers?topic=spare", "/v1/subscribers/counts?topic=spare", "/v1/clients?topic=spare&rates=false",
			"/v1/traffic?topic=spare", "/v1/trace/topic?topic=spare"),
		reading(hub, "/v1/status", "/metrics", "/v1/top", "/v1/subscribers?topic=hub", "/v1/clients?rates=false"),
		reading(growthWorkTable, "/v1/graph", "/v1/traffic", "/v1/links/incoming?topic=hub", "/v1/history?limit=200",
			"/v1/trace/topic?topic=hub"),
		[]growthOp{
			oneItem("link, change the cost and unlink", inOrder(
				calling("POST /v1/links", api.NewLink{From: from, To: to}),
				calling("POST /v1/links", api.NewLink{From: from, To: to, Cost: 1, Replace: true}),
				calling("DELETE /v1/links?from="+from+"&to="+to, nil))),
			oneItem("apply and revert a link", inOrder(link, revertLast)),
			oneItem("subscribe and unsubscribe", subscribeAndUnsubscribe),
			oneItem("set and remove a policy", inOrder(calling("POST /v1/policies", api.Policy{Pattern: "spare", MaxAgeSeconds: 1}),
				calling("DELETE /v1/policies?pattern=spare", nil))),
			{name: "publish", table: hub, do: inOrder(publishing("hub"), (*growthNode).awaitIdle)},
			{name: "GET /metrics, after a change", table: hub, before: createAndDestroy, do: calling("GET /metrics", nil)},
		})
}

func revertLast(g *growthNode) { g.call("POST /v1/revert", api.Revert{To: g.index - 1}) }

// graphShape has a link of the given form for each numbered topic.
func graphShape(name string, limit int, link string) *growthShape {
	links := func(g *growthNode, n int) string {
		if link == "" {
			return ""
		}
		return numberedLines(fmt.Sprint(link, " ", g.turn), n)
	}
	script := func(g *growthNode) string {
		return "create hub spare\n" + numberedLines("create t.%d", g.size) + links(g, g.size)
	}
	build := inOrder(func(g *growthNode) { g.apply(script(g), false) }, publishing("hub"))
	ops := graphOps(growthItemTable, "spare", "hub")
	if name == "hub" {
		ops = append(graphOps(growthWorkTable, "hub", "spare"), reading(growthItemTable, "/v1/trace/topic?topic=t.0")...)
	}
	if link != "" {
		revertible := func(g *growthNode) { g.turn++; g.apply(links(g, g.size*3000/limit), false) }
		ops = append(ops,
			allItems("new costs", nil, func(g *growthNode) { g.apply(links(g, g.size), false) }, nil),
			allItems("revert new costs", revertible, revertLast, nil),
			allItems("destroy the hub", nil, calling("DELETE /v1/topics?name=hub", nil), build))
	}
	ops = append(ops, allItems("prune all", nil, func(g *growthNode) { g.apply("create spare", true) }, build))
	return &growthShape{name: name, limit: limit, build: build, ops: withCommonOps(build, publishing("hub"), ops)}
}

func onHub(int) string { return "hub" }

// subscribe adds n datagram subscribers.
func (g *growthNode) subscribe(prefix string, n int, topic func(int) string) {
	if g.err != nil {
		return
	}
	var p proto.Proxy
	p, g.err = proto.ParseProxy(fmt.Sprint("s -d:udp -h 127.0.0.1 -p ", g.sink.LocalAddr().(*net.UDPAddr).Port))
	req := api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"hub", "spare"}}
	for i := range n {
		p.Identity.Name = fmt.Sprint(prefix, i)
		req.Receivers = append(req.Receivers, api.ImportReceiver{Topic: topic(i), Proxy: proto.AppendProxy(nil, &p, proto.Encoding11)})
	}
	g.call("POST /v1/import/icestorm", req)
}

var subscribeAndUnsubscribe = inOrder(func(g *growthNode) { g.subscribe("new", 1, onHub) },
	calling("DELETE /v1/subscribers?topic=hub&identity=new0", nil))

var grantAndRevoke = inOrder(calling("POST /v1/access", api.Grant{Who: "cert:new"}),
	calling("DELETE /v1/access?who=cert:new&allow_widening=true", nil))

func subscriberShape() *growthShape {
	subscribe := func(g *growthNode) { g.subscribe("s", g.size, onHub) }
	build := inOrder(subscribe, publishing("hub"))
	return &growthShape{name: "subscribers", limit: topics.MaxFanout, build: build,
		ops: withCommonOps(build, publishing("hub"), graphOps(growthWorkTable, "hub", "spare"), []growthOp{
			allItems("import again", nil, subscribe, nil),
			allItems("check all against a new grant", nil, grantAndRevoke, nil),
			allItems("destroy the hub", nil, calling("DELETE /v1/topics?name=hub", nil), build),
		})}
}

// spreadShape has a subscriber on each topic behind a hub.
func spreadShape() *growthShape {
	build := func(g *growthNode) {
		g.apply(numberedLines("create hub t.%[1]d\nlink hub t.%[1]d", g.size), false)
		g.subscribe("s", g.size, func(i int) string { return fmt.Sprint("t.", i) })
		publishing("hub")(g)
	}
	return &growthShape{name: "spread subscribers", limit: topics.MaxFanout, build: build, ops: slices.Concat(
		[]growthOp{oneItem("create and destroy a topic", createAndDestroy), oneItem("subscribe and unsubscribe", subscribeAndUnsubscribe)},
		reading(growthItemTable, "/v1/subscribers?topic=t.0", "/v1/clients?topic=t.0&rates=false"),
		reading(growthWorkTable, "/v1/status", "/metrics"))}
}

func routeShape() *growthShape {
	build := func(g *growthNode) {
		text, _ := routeText(g.size)
		g.call("POST /v1/routes", text)
	}
	change := func(g *growthNode) {
		g.call("POST /v1/routes", routeUpdate(api.RouteQuery{MType: mtype, SubID: -1}, fmt.Sprintf("app%d:4560", g.turn)))
	}
	return &growthShape{name: "routes", limit: routing.MaxEntries, build: build, ops: withCommonOps(build, nil,
		reading(growthItemTable, "/v1/status", "/metrics", "/v1/top", "/v1/apps", fmt.Sprint("/v1/trace/message?mtype=", mtype)),
		[]growthOp{oneItem("change a route", change)})}
}

func meidShape() *growthShape {
	build := func(g *growthNode) {
		text, _ := mapText(g.size, []string{"e2term1:38000", "e2term2:38000"})
		g.call("POST /v1/routes", text)
	}
	change := inOrder(calling("POST /v1/meids", api.SetMEIDs{Owner: "e2term1:38000", MEIDs: []string{"new"}}),
		calling("DELETE /v1/meids", api.DeleteMEIDs{MEIDs: []string{"new"}}))
	return &growthShape{name: "MEIDs", limit: routing.MaxMEIDs, build: build, ops: withCommonOps(build, nil,
		reading(growthItemTable, "/v1/status", "/metrics", "/v1/meids?meid="+meidOf(0)),
		[]growthOp{oneItem("set and delete an MEID", change)})}
}

func grantShape() *growthShape {
	build := func(g *growthNode) {
		g.apply(numberedLines(fmt.Sprintf("access grant cert:c%%d --publish t.%d", g.turn), g.size), false)
	}
	return &growthShape{name: "grants", limit: access.MaxGrants, build: build, ops: slices.Concat(
		reading(growthItemTable, "/v1/status"), reading(growthWorkTable, "/v1/export"),
		[]growthOp{oneItem("grant and revoke", grantAndRevoke), allItems("replace all", nil, build, nil)})}
}

// linkPairShape compares changes of a hub's links with other changes.
func linkPairShape() *growthShape {
	const hub, spread = "link hub t.%d", "link u.%[1]d t.%[1]d"
	costs := func(link string) growthStep {
		return func(g *growthNode) { g.apply(numberedLines(fmt.Sprint(link, " ", g.turn), g.size), false) }
	}
	admin := func(line string) growthStep { return func(g *growthNode) { g.admin(numberedLines(line, g.size)) } }
	reset := inOrder((*growthNode).startEmpty,
		func(g *growthNode) { g.apply(numberedLines("create hub t.%[1]d u.%[1]d", g.size), false) }, publishing("hub"))
	creates := growthOp{before: reset, do: admin("create v.%d")}
	return &growthShape{name: "links", limit: topics.MaxFanout, build: inOrder(reset, costs(hub), costs(spread)), ops: []growthOp{
		pairOf("new costs of a hub, against spread links", growthOp{do: costs(hub)}, growthOp{do: costs(spread)}),
		pairOf("link lines, against create lines", growthOp{before: reset, do: admin(hub)}, creates),
		pairOf("unlink lines, against create lines", growthOp{before: inOrder(reset, costs(hub)), do: admin("un" + hub)}, creates),
	}}
}

// growthAdmin names the token that has no grant.
const growthAdmin = "admin"

// readerShape compares small requests with and without a grant.
func readerShape() *growthShape {
	readers := []struct {
		name     string
		patterns []string
	}{
		{"sees-10", []string{"few.>"}}, {"sees-most", []string{"t.>", "few.0", "few.99"}},
		{"100-patterns", strings.Fields(numberedLines("few.%d", 100))},
	}
	s := &growthShape{name: "with a grant", limit: topics.MaxTopics, build: func(g *growthNode) {
		g.apply(numberedLines("create few.%d", 10)+numberedLines("create t.%d", g.size-10), false)
		g.addToken(growthAdmin, nil)
		for _, r := range readers {
			g.addToken(r.name, &api.Permissions{Publish: r.patterns})
		}
	}}
	requests := append(reading(nil, "/v1/topics?name=few.0", "/v1/status"), oneItem("publish on a missing topic",
		func(g *growthNode) { g.expect(http.StatusNotFound, "POST /v1/events", `{"topic":"few.99"}`) }))
	for _, request := range requests {
		for _, r := range readers {
			name, granted := r.name+", "+request.name, func(g *growthNode) {
				g.token = r.name
				request.do(g)
				g.token = ""
			}
			s.ops = append(s.ops, pairOf(name, growthOp{do: granted}, request), pairOf(name+", after a change",
				growthOp{before: createAndDestroy, do: granted}, growthOp{before: createAndDestroy, do: request.do}))
		}
	}
	return s
}

func (g *growthNode) addToken(name string, grant *api.Permissions) {
	var token api.Token
	g.decode(g.call("POST /v1/tokens", api.NewToken{Name: name, Role: "cluster", Grant: grant}), &token)
	g.tokens[name] = token.Secret
}
