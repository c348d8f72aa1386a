package main

import "fmt"

// remoteLinks is the larger number of links to other servers.
const remoteLinks = 5000

// iceLinkShape has links to an Ice server that is down.
func iceLinkShape() *growthShape {
	build := func(g *growthNode) {
		g.apply("create hub\n"+numberedLines("link hub Far/t.%d --at 'tcp -h 127.0.0.1 -p 1'", g.size), false)
		publishing("hub")(g)
	}
	return &growthShape{name: "Ice links", limit: remoteLinks, build: build,
		ops: reading(growthWorkTable, "/v1/status", "/v1/graph", "/v1/export")}
}

// clusterLinkShape has links to another cluster.
func clusterLinkShape() *growthShape {
	link := func(g *growthNode) {
		g.apply("create hub\n"+numberedLines(fmt.Sprintf("link hub far/t.%%d %d", g.turn), g.size), false)
	}
	build := func(g *growthNode) {
		g.far = startGrowthNode(g.ctx, g.b, g.size)
		g.far.apply(numberedLines("create t.%d", g.size), false)
		if g.far.err != nil {
			g.err = g.far.err
			return
		}
		g.apply("clusters add far "+g.far.fleet.servers[0].peer, false)
		link(g)
	}
	return &growthShape{name: "cluster links", limit: remoteLinks, build: build, ops: []growthOp{
		allItems("new costs", nil, link, nil),
		allItems("new links", calling("DELETE /v1/topics?name=hub", nil), link, nil),
	}}
}
