package workload

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// proxyPace is how often a topic's proxies are requested from each node.
const proxyPace = 500 * time.Millisecond

// watchProxies requests the proxies of random topics from a node over Ice until ctx is done.
func (g *Graph) watchProxies(ctx context.Context, n Node, r *rand.Rand) {
	var conn *ice.Conn
	pace(ctx, proxyPace, func() {
		if conn == nil {
			conn, _ = n.dialIce() // on failure, the next tick dials again
		}
		if conn != nil && !g.askProxies(conn, n, stableTopic(r.IntN(stableTopics))) {
			conn.Close()
			conn = nil
		}
	})
	if conn != nil {
		conn.Close()
	}
}

// askProxies records the proxies of a topic and of its publisher. It returns false if the connection must be closed.
func (g *Graph) askProxies(conn *ice.Conn, n Node, name string) bool {
	p := g.Log.Invoke("proxies-"+n.Name, n.Name, "proxy", name, nil)
	topic, err := conn.TopicProxy(n.Prefix+name, Patience)
	if err != nil {
		p.Fail(err.Error())
		return false
	}
	p.OK(&history.Value{Text: canonical(topic)})
	p = g.Log.Invoke("proxies-"+n.Name, n.Name, "proxy", name+".publish", nil)
	publisher, err := conn.Publisher(topic.Identity, Patience)
	if err != nil {
		p.Fail(err.Error())
		return false
	}
	p.OK(&history.Value{Text: canonical(publisher)})
	return true
}

// canonical formats a proxy with its endpoints sorted, because each node lists itself first.
func canonical(p proto.Proxy) string {
	slices.SortFunc(p.Endpoints, func(a, b proto.Endpoint) int { return strings.Compare(a.String(), b.String()) })
	return p.String()
}
