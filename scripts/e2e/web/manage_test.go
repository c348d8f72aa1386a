package web

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

func TestPageGoesBackAndForward(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "orders", "audit")
	runBrowser(t, "backAndForward", n, nil)
}

func TestPageShowsAndRemovesAQueueGroup(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	apply(t, n, "create orders; policy set orders --durable --receipts; group add orders billing --prefetch 4")
	n.Must("pub", "orders", "one")
	runBrowser(t, "queueGroup", n, nil)
	if got := n.Must("group", "list"); strings.Contains(got, "billing") {
		t.Errorf("the group remains: %s", got)
	}
}

func TestPageShowsAQueueGroupsWorkersAndFailuresAtEveryNode(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	c := floetest.StartCluster(t, 2, "--nats=:4222", "--stop-timeout=100ms")
	n := c.Nodes[0]
	apply(t, n, "create orders; policy set orders --durable; group add orders billing; group add orders absent")
	conn, err := nats.Connect(net.JoinHostPort(n.IP, "4222"), nats.Timeout(floetest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = conn.QueueSubscribe("orders", "billing", func(m *nats.Msg) {
		if string(m.Data) == "bad" {
			_ = m.Term() // the page shows whether the answers arrived
			return
		}
		_ = m.NakWithDelay(time.Hour)
	})
	if err != nil {
		t.Fatal(err)
	}
	n.Must("pub", "orders", "bad")
	n.Must("pub", "orders", "later")
	runBrowser(t, "troubledGroups", n, map[string]any{"holdsBacklog": true})
	runBrowser(t, "troubledGroups", c.Nodes[1], map[string]any{"holdsBacklog": false})
}

const markup = `<img src=x onerror=alert(1)><b>größer</b>`

func TestPageMarksAndLinksTheTopicOfAProblem(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", markup, "audit")
	runBrowser(t, "findings", n, map[string]any{"markup": markup})
}

// brokenSubscriber fails on every event until it is repaired.
type brokenSubscriber struct {
	repaired atomic.Bool
	accepted atomic.Int32
}

func subscribeBroken(t *testing.T, n *floetest.Node, topic, identity string) *brokenSubscriber {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := new(brokenSubscriber)
	t.Cleanup(ice.ServeOrBreak(l, func(r *proto.Request) error {
		if _, isEvent := r.Context.Lookup("floe.id"); !isEvent {
			return nil
		}
		if !s.repaired.Load() {
			return ice.ErrThrow
		}
		s.accepted.Add(1)
		return nil
	}).Close)
	proxy := fmt.Sprintf("%s:tcp -h 127.0.0.1 -p %d", identity, l.Addr().(*net.TCPAddr).Port)
	harness.SubscribeProxy(t, n, topic, proxy, map[string]string{"reliability": "ordered"})
	return s
}

func TestPageOnAPhoneShowsTheTappedTopicUntilItIsDestroyed(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "orders", "audit")
	runBrowser(t, "onAPhone", n, nil)
}

func TestPageExplainsThatStreamsUseAllItsConnections(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "audit")
	runBrowser(t, "withoutAFreeConnection", n, nil)
}

func TestPageHandlesFailedEventsAndDestroysTopic(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	apply(t, n, "create orders audit shop\nlink orders audit\nlink shop orders\n")
	n.Must("policy", "set", "orders", "--durable", "--retry", "300ms")
	billing := subscribeBroken(t, n, "orders", "billing")
	shipping := subscribeBroken(t, n, "orders", "<i>shipping")
	n.Must("pub", "orders", markup)
	n.Must("pub", "orders", "second")
	floetest.Eventually(t, floetest.Patience, func() error {
		if got := n.Must("failed", "show"); strings.Count(got, "floe.id") != 4 {
			return fmt.Errorf("want two failed events for each subscriber, got %s", got)
		}
		return nil
	})
	billing.repaired.Store(true)
	shipping.repaired.Store(true)

	root := "--token-file=" + harness.TempFile(t, n.Must("token", "add", "root", "--role", "cluster"))
	token := func(args string) string {
		return strings.TrimSpace(n.Must(append([]string{"token", "add", root}, strings.Fields(args)...)...))
	}
	runBrowser(t, "failedEvents", n, map[string]any{
		"markup":  markup,
		"reader":  token("reader --role read"),
		"manager": token("manager --role operate --manage orders"),
		"owner":   token("owner --role operate --manage > --publish > --subscribe >"),
	})
	if replayed, discarded := billing.accepted.Load(), shipping.accepted.Load(); replayed != 2 || discarded != 0 {
		t.Errorf("billing got %d events and shipping %d, want 2 and 0", replayed, discarded)
	}
	if got := n.Must("graph", root); strings.Contains(got, "orders") || !strings.Contains(got, "audit") {
		t.Errorf("want only orders destroyed, got %s", got)
	}
}
