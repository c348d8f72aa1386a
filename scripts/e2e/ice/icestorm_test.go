package ice

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// withBothManagers lets icestormadmin address the topics of a real IceStorm (Storm/NAME) and of floe (IceStorm/NAME).
func withBothManagers(ours peers.Service, storm *peers.Storm) peers.Service {
	ours.Properties = []string{"--IceStormAdmin.TopicManager.Ours=" + ours.Manager, "--IceStormAdmin.TopicManager.Theirs=" + storm.Manager}
	return ours
}

// checkCrossesLink publishes on topic "out" until sub, which is behind a link of cost 2, has received two more events.
// It publishes continuously because, after an outage, IceStorm discards events for the length of its discard interval.
func checkCrossesLink(t *testing.T, from peers.Service, sub *peers.Subscriber) {
	t.Helper()
	before := len(sub.Events())
	p := peers.StartPublisher(t, from, peers.CPP, "out", "--count", "0", "--rate", "50", "--cost", "2,3", "--keep-going")
	sub.WaitEvents(before + 2)
	p.Stop()
	for _, e := range sub.Events() {
		if e.Cost != "2" {
			t.Errorf("cost %s crossed a link of cost 2", e.Cost)
		}
	}
}

// Links to and from a real IceStorm survive a restart of either side. If IceStorm returns on other ports, the link
// stays listed but fails until it is recreated.
func TestLinksWithIceStormSurviveRestarts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startStorm := func(more ...string) *peers.Storm {
		t.Helper()
		return peers.IceStorm(t, append([]string{"--instance", "Storm", "--dir", dir, "Discard.Interval=1"}, more...)...)
	}
	storm := startStorm()
	n := floetest.StartNode(t, "n1", "--discard-interval", "1s")
	s := withBothManagers(harness.Service(n), storm)
	admin(t, s, "create IceStorm/out IceStorm/in Storm/out Storm/in; link IceStorm/out Storm/in 2; link Storm/out IceStorm/in 2")
	here := peers.Subscribe(t, s, peers.CPP, "in", "--mode", "oneway", "--qos", "retryCount=-1")
	there := peers.Subscribe(t, storm.Service, peers.CPP, "in", "--mode", "oneway", "--qos", "retryCount=-1")
	both := func(what string) {
		t.Helper()
		t.Log(what)
		checkCrossesLink(t, s, there)
		checkCrossesLink(t, storm.Service, here)
		if got, want := admin(t, s, "links"), "out to in with cost 2\n"; got != want {
			t.Errorf("%s: links: got %q, want %q", what, got, want)
		}
	}
	both("made")
	n.Kill()
	n.Start()
	n.WaitReady()
	both("floe restarted")
	ports := storm.SamePorts()
	storm.Kill()
	storm = startStorm(ports...)
	both("IceStorm restarted at the same ports")

	storm.Stop()
	storm = startStorm()
	peers.Publish(t, s, peers.CPP, "out", "--cost", "1")
	if got := n.Must("links"); !strings.HasPrefix(got, "out to Storm/in with cost 2") {
		t.Errorf("IceStorm at other ports: links: %q", got)
	}
	harness.WaitMetricEqual(t, n, 1, "floe_topic_receivers_failing", `topic="out"`)
	s = withBothManagers(harness.Service(n), storm)
	admin(t, s, "unlink IceStorm/out Storm/in; link IceStorm/out Storm/in 2")
	both("IceStorm at other ports, link made again")
}

func TestLinkToADestroyedTopicOfIceStormIsRemovedAfterTheDiscardInterval(t *testing.T) {
	t.Parallel()
	const interval = 2 * time.Second
	n := floetest.StartNode(t, "n1", "--discard-interval", interval.String())
	s := withBothManagers(harness.Service(n), peers.IceStorm(t, "--instance", "Storm"))
	admin(t, s, "create IceStorm/out Storm/in; link IceStorm/out Storm/in; destroy Storm/in")
	took := harness.Duration(func() {
		n.Must("pub", "out", "hello")
		floetest.Eventually(t, floetest.Patience, func() error {
			links, err := harness.LocalList[api.Link](n, "/v1/links")
			if len(links) > 0 {
				return errors.New("the link still exists")
			}
			return err
		})
	})
	if took < interval {
		t.Errorf("the link was removed after %v, want at least %v", took, interval)
	}
}

// Linking to a remote topic that returns no link proxy fails and leaves no state behind.
func TestLinkToATopicWithoutALinkProxyIsRefused(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	s := harness.Service(n)
	admin(t, s, "create A")
	for _, answer := range []string{"null", "throw"} {
		_, proxy := peers.ForeignTopic(t, answer)
		lines, exit := peers.Call(t, s, "link", "A", proxy, "0")
		if exit != 1 || !strings.HasPrefix(lines[len(lines)-1], "error ") {
			t.Errorf("%s: exit %d, %q, want exit 1 and an error", answer, exit, lines)
		}
		if got := n.Must("links"); got != "" {
			t.Errorf("%s: a link was made: %q", answer, got)
		}
		if got := call(t, s, "subscribers", "A"); !slices.Equal(got, []string{"done"}) {
			t.Errorf("%s: subscribers = %q, want none", answer, got)
		}
	}
	foreign, proxy := peers.ForeignTopic(t, "self")
	call(t, s, "link", "A", proxy, "0")
	peers.Publish(t, s, peers.CPP, "A")
	foreign.WaitLine("forwarded")
	floetest.Eventually(t, floetest.Patience, func() error { _, err := n.Status(); return err })
}

// A real IceStorm keeps the link proxy that it got when the link was created. That proxy lists all nodes, so the link
// survives the loss of the node in use.
func TestLinkFromIceStormFailsOverToOtherNodes(t *testing.T) {
	t.Parallel()
	storm := peers.IceStorm(t, "--instance", "Storm", "Discard.Interval=1")
	c := harness.StartThreeNodes(t)
	s := withBothManagers(harness.Service(c.Nodes...), storm)
	admin(t, s, "create IceStorm/in Storm/out; link Storm/out IceStorm/in 2")
	here := peers.Subscribe(t, s, peers.CPP, "in", "--mode", "oneway", "--qos", "retryCount=-1")
	harness.WaitSubscriberCount(t, c.Nodes, 1)
	checkCrossesLink(t, storm.Service, here)
	for _, n := range c.Nodes {
		if harness.MustMetric(t, n, "floe_topic_arrived_total", `topic="in"`) > 0 {
			n.Kill()
			break
		}
	}
	if len(c.Running()) != 2 {
		t.Fatal("no node received the events")
	}
	checkCrossesLink(t, storm.Service, here)
}
