package doctest_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// reportsEndWithin exceeds the time for which floe status reports a past loss.
const reportsEndWithin = 11 * time.Minute

// monitoredSite is a cluster under "access default deny" with the topic orders, and its own Prometheus.
type monitoredSite struct {
	*floetest.Cluster
	t            *testing.T
	first        *floetest.Node
	subscriberIP string // has the grant of the Ice subscribers, which does not cover Prometheus
	prometheus   *prometheus
}

// startMonitoredSite returns once Prometheus has scraped every node, without a token.
func startMonitoredSite(t *testing.T, nodes int, flags ...string) *monitoredSite {
	return monitor(t, floetest.StartCluster(t, nodes, flags...))
}

// monitor is like startMonitoredSite for a cluster that runs already.
func monitor(t *testing.T, c *floetest.Cluster) *monitoredSite {
	s := &monitoredSite{Cluster: c, t: t, first: c.Nodes[0], subscriberIP: floetest.NewIP(t)}
	token := filepath.Join(t.TempDir(), "root.token")
	s.first.Must("token", "add", "root", "--role", "cluster", "--out", token)
	for _, n := range c.Nodes {
		n.TokenFile = token
	}
	s.first.Must("create", "orders")
	s.grant(s.subscriberIP, "orders")
	s.first.Must("access", "default", "deny", "--yes")
	s.prometheus = startPrometheus(t)
	s.scrapeRunningNodes()
	s.watchForSilentHarm()
	return s
}

// grant lets the clients at an address use one topic only.
func (s *monitoredSite) grant(ip, topic string) {
	s.first.Must("access", "grant", ip+"/32", "--publish", topic, "--subscribe", topic, "--yes")
}

func (s *monitoredSite) scrapeRunningNodes() {
	var targets []string
	for _, n := range s.Running() {
		targets = append(targets, n.HTTP())
	}
	s.prometheus.scrape(targets, "")
}

// addVoter adds the node n4, which must be the third voter.
func (s *monitoredSite) addVoter() {
	token := filepath.Join(s.t.TempDir(), "join.token")
	s.first.Must("token", "join", "--out", token)
	n := s.Add("n4", "--join-token-file", token)
	n.TokenFile = s.first.TokenFile
	s.WaitVoters(3)
	s.scrapeRunningNodes()
}

func iceEndpoint(n *floetest.Node) string {
	return fmt.Sprintf("tcp -h %s -p %s", n.IP, floetest.IcePort)
}

func iceService(n *floetest.Node) peers.Service {
	return peers.Service{Manager: "IceStorm/TopicManager:" + iceEndpoint(n)}
}

func (s *monitoredSite) makeDurable(flags ...string) {
	s.first.Must(append([]string{"policy", "set", "orders", "--durable"}, flags...)...)
}

// subscribe starts an Ice subscriber of orders with a stable identity.
func (s *monitoredSite) subscribe(args ...string) *peers.Subscriber {
	// Ice does not apply the source address to endpoints that it has received, so those of the topic are replaced.
	args = append(args, "--identity", "billing", "--Ice.Default.SourceAddress="+s.subscriberIP, "--topic-endpoints", iceEndpoint(s.first))
	return peers.Subscribe(s.t, iceService(s.first), peers.CPP, "orders", args...)
}

// publish publishes events of 1,000 bytes on orders.
func (s *monitoredSite) publish(at *floetest.Node, events int) {
	lines := strings.Repeat(strings.Repeat("x", 1000)+"\n", events)
	out := floetest.FloeInput(s.t, lines, "pub", "orders", "--lines", "--addr", at.HTTP(), "--token-file", at.TokenFile, "--timeout", "1m")
	if out.Exit != 0 {
		s.t.Fatal(out)
	}
}

// backlogEvents is the size of the backlogs in the situations.
const backlogEvents = 40

// leaveBacklog gives a node a durable backlog for a subscriber that has died.
func (s *monitoredSite) leaveBacklog(at *floetest.Node, policyFlags ...string) {
	s.makeDurable(policyFlags...)
	s.subscribe().Kill()
	s.publish(at, backlogEvents)
}

// linkToFarSite starts another cluster, which is not monitored, and returns once an event has crossed a link to it.
func (s *monitoredSite) linkToFarSite() *floetest.Node {
	far := floetest.StartNode(s.t, "w1")
	far.Must("create", "orders")
	s.first.Must("clusters", "add", "west", far.Peer())
	s.first.Must("link", "orders", "west/orders")
	s.checkLink(far)
	return far
}

func (s *monitoredSite) checkLink(far *floetest.Node) {
	subscriber := peers.Subscribe(s.t, iceService(far), peers.CPP, "orders", "--unsubscribe")
	s.publish(s.first, 1)
	subscriber.WaitEvents(1)
	subscriber.Stop()
}

// awaitAlert waits until an alert with the labels, in PromQL's notation, fires.
func (s *monitoredSite) awaitAlert(labels string) {
	s.t.Helper()
	s.t.Logf("waiting for %s; problems: %q", labels, s.first.MustStatus().Problems)
	s.prometheus.awaitAlert(labels)
}

// awaitLastingAlert is like awaitAlert, but the alert must then fire without a gap until all reports of past losses
// have ended.
func (s *monitoredSite) awaitLastingAlert(labels string) {
	s.t.Helper()
	end := time.Now().Add(reportsEndWithin)
	s.awaitAlert(labels)
	for time.Now().Before(end) {
		if len(s.prometheus.firing(labels)) == 0 {
			s.t.Fatalf("the alert %s ended before its remedy; problems: %q", labels, s.first.MustStatus().Problems)
		}
		time.Sleep(alertPoll)
	}
}

// awaitRecovery waits until no alert is pending or fires, and checks that floe status agrees.
func (s *monitoredSite) awaitRecovery() {
	s.t.Helper()
	s.prometheus.awaitNoAlert()
	s.first.Must("status", "--check")
	s.t.Logf("fired: %s", strings.Join(s.prometheus.everFired(), ", "))
}

// checkStaysQuiet checks that no alert has fired since the start, nor fires within the rules' waiting times.
func (s *monitoredSite) checkStaysQuiet() {
	s.t.Helper()
	s.t.Logf("expecting no alert; problems: %q", s.first.MustStatus().Problems)
	time.Sleep(alertsFireWithin)
	s.prometheus.awaitValue("sum(up)", float64(len(s.Nodes)))
	s.prometheus.awaitValue("count(ALERTS) or vector(0)", 0)
	if fired := s.prometheus.everFired(); len(fired) > 0 {
		s.t.Errorf("false alerts: %s", strings.Join(fired, ", "))
	}
	s.first.Must("status", "--check")
}
