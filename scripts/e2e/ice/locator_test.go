package ice

import (
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// withLocator returns s with a default locator set for its clients.
func withLocator(s peers.Service, locator string) peers.Service {
	s.Properties = append(s.Properties, "--Ice.Default.Locator="+locator)
	return s
}

// A subscriber and a link target with indirect proxies are resolved through a real IceGrid registry, and are resolved
// again after they restart on other ports.
func TestIndirectSubscribersAndLinkTargets(t *testing.T) {
	t.Parallel()
	registry := peers.IceGridRegistry(t)
	dir := t.TempDir()
	startStorm := func() *peers.Storm {
		t.Helper()
		return peers.IceStorm(t, "--instance", "Storm", "--dir", dir, "Discard.Interval=1", "TopicManager.AdapterId=storm",
			"Publish.AdapterId=storm-publish", "Ice.Default.Locator="+registry.Locator)
	}
	storm := startStorm()
	n := floetest.StartNode(t, "n1", "--ice-locator", registry.Locator, "--discard-interval", "1s")
	s := withLocator(withBothManagers(harness.Service(n), storm), registry.Locator)
	admin(t, s, "create IceStorm/out elsewhere Storm/in; link IceStorm/out Storm/in 2")
	sub := peers.Subscribe(t, s, peers.CPP, "out", "--adapter", "sub", "--identity", "s1", "--mode", "oneway", "--qos", "retryCount=-1")
	there := peers.Subscribe(t, withLocator(storm.Service, registry.Locator), peers.CPP, "in", "--mode", "oneway", "--qos", "retryCount=-1")
	if got := lineValue(t, call(t, s, "links", "out"), "link"); !strings.Contains(got, "@ storm") {
		t.Fatalf("the link's target is not indirect: %s", got)
	}
	checkCrossesLink(t, s, there)
	sub.WaitEvents(2)

	sub.Kill()
	storm.Kill()
	startStorm()
	back := peers.Subscribe(t, s, peers.CPP, "elsewhere", "--adapter", "sub", "--identity", "s1", "--mode", "oneway")
	checkCrossesLink(t, s, there)
	back.WaitEvents(1)
}

// floe also acts as an Ice locator. A client that is configured with only that locator finds the live nodes.
func TestBuiltInLocatorResolvesLiveNodes(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	locator := "floe/Locator"
	for _, n := range c.Nodes {
		locator += ":" + harness.Endpoint("tcp", n.IP, floetest.IcePort)
	}
	indirect := withLocator(peers.Service{Manager: "IceStorm/TopicManager @ floe"}, locator)
	wellKnown := withLocator(peers.Service{Manager: "IceStorm/TopicManager"}, locator)
	admin(t, indirect, "create A B; link A B 0")
	c.WaitSame()
	c.Nodes[1].Kill()
	for _, s := range []peers.Service{indirect, wellKnown} {
		if got, want := admin(t, s, "links"), "A to B with cost 0\n"; got != want {
			t.Errorf("links: got %q, want %q", got, want)
		}
		sub := peers.Subscribe(t, s, peers.CPP, "B", "--mode", "oneway", "--unsubscribe")
		peers.Publish(t, s, peers.CPP, "A", "--count", "3")
		sub.WaitEvents(3)
		sub.Stop()
	}
}

// Nodes register with a real IceGrid registry, individually and as a replica group. They register again after the
// registry restarts empty, and unregister on a clean stop.
func TestNodesRegisterAtAnIceGridRegistry(t *testing.T) {
	t.Parallel()
	port := freePort(t)
	registry := peers.IceGridRegistry(t, "--port", port)
	flags := func(id string) []string {
		return []string{"--ice-locator", registry.Locator, "--ice-adapter-id", id + "/floes"}
	}
	c := floetest.NewCluster(t, 3, "--bootstrap-expect", "3")
	for _, n := range c.Nodes {
		n.Flags = append(n.Flags[:len(n.Flags):len(n.Flags)], flags("floe-"+n.ID)...)
	}
	harness.Restart(t, c)
	admin(t, harness.Service(c.Nodes[0]), "create A")
	c.WaitSame()
	registered := func(r *peers.Registry, adapter, want string) {
		t.Helper()
		floetest.Eventually(t, floetest.Patience, func() error {
			if got := r.AdapterEndpoints(t, adapter); (want == "") != !strings.Contains(got, "tcp") || !strings.Contains(got, want) {
				return fmt.Errorf("%s: got %q, want %q", adapter, got, want)
			}
			return nil
		})
	}
	all := func(r *peers.Registry) {
		t.Helper()
		for _, n := range c.Nodes {
			registered(r, "floe-"+n.ID, n.IP)
		}
		for _, id := range []string{"floe-n1", "floes"} {
			s := withLocator(peers.Service{Manager: "IceStorm/TopicManager @ " + id}, r.Locator)
			if got := admin(t, s, "topics"); got != "A\n" {
				t.Errorf("topics @ %s: %q, want A", id, got)
			}
		}
	}
	all(registry)
	registry.Stop()
	registry = peers.IceGridRegistry(t, "--port", port)
	all(registry)
	c.Nodes[2].Stop()
	registered(registry, "floe-n3", "")
	registered(registry, "floe-n1", c.Nodes[0].IP)
}
