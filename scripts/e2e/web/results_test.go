package web

import (
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
)

func TestPageShowsNoZeroForAHiddenOrUnknownCounter(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	c := floetest.StartCluster(t, 3, "--stop-timeout=100ms")
	n := c.Nodes[0]
	apply(t, n, "create orders; policy set orders --durable; group add orders billing")
	c.Nodes[2].Must("pub", "orders", "waits")
	root, team := addTokens(t, n, "--role read --subscribe orders")
	c.Nodes[2].Kill()

	runBrowser(t, "unknownCounters", n, map[string]any{"root": root, "team": team})
}

func TestPageStatesTheAgeOfEachTabAndForgetsARemovedToken(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--stop-timeout=100ms")
	setAside(t, n, "a")
	root, other := addTokens(t, n, "--role operate")
	runBrowser(t, "oldData", n, map[string]any{"root": root, "other": other})
}

// setAside gives the durable topic orders one failed event for each of some removed queue groups.
func setAside(t *testing.T, n *floetest.Node, groups ...string) {
	t.Helper()
	const topic = "create orders; policy set orders --durable; group add orders "
	for _, group := range groups {
		apply(t, n, topic+group)
	}
	n.Must("pub", "orders", "payload")
	prune(t, n, topic+"other")
	awaitFailed(t, n, len(groups))
}

func TestPageRepeatsADeniedRequestOnlyAfterAChange(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--stop-timeout=100ms")
	setAside(t, n, "a")
	root, team := addTokens(t, n, "--role operate --subscribe orders")
	runBrowser(t, "denials", n, map[string]any{"root": root, "team": team})
}

func TestPageBringsAResultIntoSight(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--stop-timeout=100ms")
	setAside(t, n, "a", "b", "c", "d")
	const hall = "plant.north.assembly.hall-seven."
	long := []string{hall + "robot-1.temperature.celsius", hall + "robot-2.temperature.celsius", hall + "door", hall + "gate"}
	apply(t, n, "create audit archive pager "+strings.Join(long, " ")+"; link orders archive; link orders audit 9; link orders pager 1")
	for i := range 6 {
		apply(t, n, fmt.Sprintf("group add orders idle%d", i)) // their lines precede the links in a trace
	}
	runBrowser(t, "inSight", n, nil)
}

func TestPageFindsAChangeByAPartOfANameAndExpandsIt(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "unrelated")
	script := "create Zürich.orders"
	for i := range 5 {
		script += fmt.Sprintf("; create t%d; link Zürich.orders t%[1]d", i)
	}
	apply(t, n, script)
	n.Must("destroy", "Zürich.orders", "--yes")
	runBrowser(t, "searchedHistory", n, nil)
}

func TestPageLeavesAnEmptiedPageOfClientsAndCompletesAPattern(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	n.Must("create", "orders.eu")
	for i := range 50 {
		connect(t, n, fmt.Sprint("sensor", i), "config")
	}
	runBrowser(t, "clientPages", n, nil)
}

func TestPageShowsRMRApplicationsAndTheirEndpoints(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	receiver := harness.StartApp(t, n, rmrapp.Config{})
	sender := harness.StartApp(t, n, rmrapp.Config{})
	harness.LoadRoutes(t, n, fmt.Sprintf("newrt|start\nmse|12050|-1|%s\nmse|1000|-1|%s\nnewrt|end|2\n", receiver.DataAddress(), deadEndpoint(n)))
	harness.SendTo(t, sender, harness.RMRAddr(n), harness.Message(1000, "lost"))
	for range 3 {
		harness.SendTo(t, sender, harness.RMRAddr(n), harness.Message(12050, "indication"))
		harness.Receive(t, receiver, "indication")
	}

	runBrowser(t, "applications", n, map[string]any{
		"apps": []string{receiver.ID(), sender.ID()}, "live": receiver.DataAddress(), "dead": deadEndpoint(n),
	})
}

func TestPageReplaysToAndUnsubscribesARealIceSubscriber(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "orders")
	n.Must("policy", "set", "orders", "--durable", "--retry", "300ms")
	service := harness.Service(n)
	subscriber := peers.Subscribe(t, service, peers.CPP, "orders", "--identity", "billing", "--behaviour", "throw-unknown")
	peers.Publish(t, service, peers.CPP, "orders", "--count", "2")
	awaitFailed(t, n, 2)
	subscriber.Behave("ok")
	attempts := len(subscriber.Events())

	runBrowser(t, "iceSubscriber", n, nil)
	if got := len(subscriber.WaitEvents(attempts+2)) - attempts; got != 2 {
		t.Errorf("the subscriber got %d replayed events, want 2", got)
	}
	harness.WaitSubscriberCount(t, []*floetest.Node{n}, 0)
}
