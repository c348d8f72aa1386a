package ice

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// orderedLink publishes one sequence on the sender's topic A, for an ordered subscriber of B in the other cluster.
type orderedLink struct {
	t      *testing.T
	sender *floetest.Node
	sub    *peers.Subscriber
	sent   int
}

func newOrderedLink(t *testing.T, east *floetest.Cluster) *orderedLink {
	west := startOneNode(t)
	linkClusters(t, west, east)
	sub := peers.Subscribe(t, harness.Service(east.Nodes...), peers.CPP, "B", "--mode", "ordered", "--qos", "retryCount=-1")
	harness.WaitSubscriberCount(t, east.Nodes, 1)
	return &orderedLink{t: t, sender: west.Nodes[0], sub: sub}
}

func (l *orderedLink) publish(n int) {
	peers.Publish(l.t, harness.Service(l.sender), peers.CPP, "A", "--mode", "twoway", "--count", fmt.Sprint(n), "--seq-start", fmt.Sprint(l.sent))
	l.sent += n
}

func (l *orderedLink) restartSender() {
	l.sender.Stop()
	l.sender.Start()
	l.sender.WaitReady()
}

// check waits until every event has arrived, once and in order.
func (l *orderedLink) check() {
	l.t.Helper()
	for i, e := range l.sub.WaitEvents(l.sent) {
		if e.Seq != i {
			l.t.Fatalf("event %d has the sequence number %d", i, e.Seq)
		}
	}
}

// waitProblem returns the submatches of a problem in the sender's status.
func (l *orderedLink) waitProblem(pattern string) (match []string) {
	l.sender.WaitStatus(pattern, func(st api.Status) bool {
		match = regexp.MustCompile(pattern).FindStringSubmatch(strings.Join(st.Problems, "\n"))
		return match != nil
	})
	return match
}

func TestLinkKeepsOrderThroughRestartsCutDrainAndRemoval(t *testing.T) {
	t.Parallel()
	east, proxies := floetest.NewCluster(t, 3), map[*floetest.Node]*tcpProxy{}
	for i, n := range east.Nodes {
		proxies[n] = newTCPProxy(t)
		proxies[n].Forward(n.Ice())
		n.Flags = append(slices.Clone(n.Flags), "--ice-published", proxies[n].Address())
		if i > 0 {
			n.Flags = append(n.Flags, "--join", east.Nodes[0].Peer())
		}
		n.Start()
		n.WaitReady()
	}
	east.WaitVoters(3)
	l := newOrderedLink(t, east)
	l.sub.Behave("slow:20")
	for range 3 {
		l.publish(200)
		l.restartSender()
	}

	home := busiest(t, east)
	proxies[home].Forward("")
	proxies[home].Cut()
	l.publish(100)
	l.waitProblem("waiting for the receiving node")
	l.restartSender()
	proxies[home].Forward(home.Ice())
	harness.WaitMetricEqual(t, home, float64(l.sent), "floe_topic_arrived_total", `topic="B"`)

	home.Floe("drain", "--timeout", "1s") // it times out because of the slow subscriber
	l.publish(1000)
	l.sub.Behave("ok")
	l.check()

	home.Must("drain", "--undo")
	removed := busiest(t, east)
	home.Must("remove", removed.ID)
	removed.WaitLog("was removed")
	l.publish(100)
	l.check()
	harness.WaitMetricEqual(t, removed, 1000, "floe_topic_arrived_total", `topic="B"`)
}

func TestLinkSurvivesReplacedNodesAndEmptyNodeAtRegisteredAddress(t *testing.T) {
	t.Parallel()
	east := startOneNode(t)
	l := newOrderedLink(t, east)
	l.publish(10)
	l.check()
	first, second := east.Nodes[0], east.Add("n2")
	second.WaitReady()
	floetest.Eventually(t, floetest.Patience, func() error {
		all, err := harness.LocalList[api.Cluster](l.sender, "/v1/clusters")
		if err != nil || !slices.Equal(all[0].Addresses, []string{first.Peer(), second.Peer()}) {
			return fmt.Errorf("clusters = %v, %v", all, err)
		}
		return nil
	})
	first.Must("leave")
	first.AwaitEnd()
	first.Dir = t.TempDir()
	first.Start("--join", floetest.NewIP(t))
	first.WaitAnswering()
	l.restartSender()
	l.publish(10)
	l.check()
}

func TestCommandFromStatusPointsLinkAndBacklogAtRestoredCluster(t *testing.T) {
	t.Parallel()
	east := startOneNode(t)
	l := newOrderedLink(t, east)
	far, backup := east.Nodes[0], filepath.Join(t.TempDir(), "backup")
	far.Must("backup", backup)
	for round := range 2 {
		far.Stop()
		l.publish(1500)
		far.Dir = t.TempDir()
		far.Start()
		far.WaitReady()
		if round == 0 {
			l.restartSender()
		}
		command := strings.Fields(l.waitProblem("successor, run `floe (.*?)`")[1])
		if out := l.sender.Floe(command...); !strings.Contains(out.Stderr, `no such topic: "B"`) {
			t.Fatalf("before the restore: %v", out)
		}
		far.Must("restore", "--take-over", backup)
		if out := l.sender.Floe("clusters", "add", "east", far.Peer()); !strings.Contains(out.Stderr, "add --replace") {
			t.Fatalf("without --replace: %v", out)
		}
		l.sender.Must(command...)
		l.sender.Must(command...)
		l.check()
		l.sender.WaitStatus("no problem", func(st api.Status) bool { return len(st.Problems) == 0 })
	}
	if got, want := l.sender.Must("links"), "A to east/B with cost 5\n"; got != want {
		t.Errorf("links = %q, want %q", got, want)
	}
}
