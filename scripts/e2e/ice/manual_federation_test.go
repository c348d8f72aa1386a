package ice

import (
	"maps"
	"regexp"
	"slices"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// This runs the federation example of the IceStorm manual on one node, with clients in C++ and Python.
func TestFederationExampleOnOneNode(t *testing.T) {
	t.Parallel()
	s := harness.Service(floetest.StartNode(t, "n1"))
	peers.MakeManualGraph(t, s)
	peers.CheckManualOutcome(t, peers.CPP, peers.CPP, s)
	peers.CheckManualOutcome(t, peers.Python, peers.Python, s)
}

func TestFederationExampleWithAJavaScriptPublisher(t *testing.T) {
	t.Parallel()
	s := harness.Service(floetest.StartNode(t, "n1", "--ice-ws", ":"+harness.WSPort))
	peers.MakeManualGraph(t, s)
	peers.CheckManualOutcome(t, peers.JavaScript, peers.CPP, s)
}

// This runs the example on three nodes, with each topic used through a different node. It runs again, with no
// reconfiguration, after all nodes were killed and restarted at new addresses. Topics keep their identities.
func TestFederationExampleSurvivesMoveOfAllNodes(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	c := harness.StartThreeNodes(t, "--ice-ws", ":"+harness.WSPort)
	peers.MakeManualGraph(t, harness.Service(c.Nodes[1]))
	ids, names := harness.List[api.Topic](c.Nodes[0], t, "topics"), identities(t, c.Nodes[0])
	checkManual(t, c)

	c.Kill()
	moveAll(c)
	harness.Restart(t, c)
	for _, n := range c.Nodes {
		if got := identities(t, n); !maps.Equal(got, names) {
			t.Errorf("%s: identities: got %v, want %v", n.ID, got, names)
		}
		if got := harness.List[api.Topic](n, t, "topics"); !slices.Equal(got, ids) {
			t.Errorf("%s: topics: got %v, want %v", n.ID, got, ids)
		}
	}
	checkManual(t, c)
}

// checkManual runs the example three times, each time publishing to a different node in a different language.
func checkManual(t *testing.T, c *floetest.Cluster) {
	t.Helper()
	c.WaitSame()
	n1, n2, n3 := harness.Service(c.Nodes[0]), harness.Service(c.Nodes[1]), harness.Service(c.Nodes[2])
	for _, s := range []peers.Service{n1, n2, n3} {
		peers.CheckManualLinks(t, s)
	}
	settle := func() { harness.WaitSubscriberCount(t, c.Nodes, 3) }
	n1.Settle, n2.Settle, n3.Settle = settle, settle, settle
	peers.CheckManualOutcome(t, peers.CPP, peers.CPP, n2, n3, n1, n1)
	peers.CheckManualOutcome(t, peers.Python, peers.Python, n3, n1, n2, n2)
	peers.CheckManualOutcome(t, peers.JavaScript, peers.CPP, n1, n2, n3, n3)
}

var proxyLine = regexp.MustCompile(`^(\S+) (\S+) -`)

// identities returns the identity of every object that a client is given for the manual's topics.
func identities(t *testing.T, n *floetest.Node) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, topic := range []string{"A", "B", "C"} {
		for _, line := range call(t, harness.Service(n), "proxies", topic) {
			if m := proxyLine.FindStringSubmatch(line); m != nil {
				out[topic+" "+m[1]] = m[2]
			}
		}
	}
	if out["A topic"] != "IceStorm/topic.A" || out["C publisher"] != "IceStorm/C.publish" || out["B link"] != "IceStorm/B.link" {
		t.Errorf("%s: identities: %v, want IceStorm's naming scheme", n.ID, out)
	}
	return out
}
