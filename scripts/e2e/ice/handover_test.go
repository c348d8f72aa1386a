package ice

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// pausedSubscriber subscribes to topic A and is stopped before its first connection, so that no event is in flight.
func pausedSubscriber(t *testing.T, c *floetest.Cluster, mode string, events int) *peers.Subscriber {
	t.Helper()
	sub := peers.Subscribe(t, harness.Service(c.Nodes...), peers.CPP, "A", "--mode", mode, "--identity", mode,
		"--qos", "retryCount=-1", "--print", "summary", "--expect", fmt.Sprint(events))
	sub.Signal(syscall.SIGSTOP)
	for _, n := range c.Nodes {
		n.Must("topics") // a read brings the node's replica up to date
	}
	return sub
}

// mustSay runs a command that must succeed with exactly that stdout, and with all the given texts on stderr.
func mustSay(t *testing.T, n *floetest.Node, command, stdout string, stderr ...string) {
	t.Helper()
	out := n.Floe(strings.Fields(command)...)
	lacks := func(text string) bool { return !strings.Contains(out.Stderr, text) }
	if out.Exit != 0 || out.Stdout != stdout || slices.ContainsFunc(stderr, lacks) {
		t.Fatalf("want %q and %q, got %s", stdout, stderr, out)
	}
}

func waitWarning(n *floetest.Node, begins, ends string) {
	n.WaitStatus("the warning "+begins+"..."+ends, func(s api.Status) bool {
		return slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.HasPrefix(w, begins) && strings.HasSuffix(w, ends) })
	})
}

// waitHandover waits until a node's view of another's backlog meets a condition.
func waitHandover(t *testing.T, asked, of *floetest.Node, ok func(api.Handover) bool) {
	t.Helper()
	client := asked.Client(floetest.Patience)
	floetest.Eventually(t, floetest.Patience, func() error {
		h, err := client.Handover(t.Context(), of.ID)
		if err == nil && !ok(h) {
			err = fmt.Errorf("%+v", h)
		}
		return err
	})
}

func TestShrinkingToOneNodeLosesNoBacklog(t *testing.T) {
	t.Parallel()
	const events = 1000
	west, east := harness.StartThreeNodes(t, "--stop-timeout", "3s"), startOneNode(t)
	linkClusters(t, west, east)
	n1, n2, n3, e := west.Nodes[0], west.Nodes[1], west.Nodes[2], east.Nodes[0]
	far := subscribeCounting(t, harness.Service(e), "B", "oneway", events)
	e.Stop()
	early := pausedSubscriber(t, west, "ordered", events)
	publishKiB(t, n3, 0, events-100)
	late := pausedSubscriber(t, west, "oneway", 100)
	publishKiB(t, n3, events-100, events)

	n1.Must("drain") // so that the backlogs move twice
	mustSay(t, n1, "remove n3", "removed n3\n", "is handing over", "node n3 handed 2100 queued events to n2")
	n3.Kill()
	n1.Must("drain", "--undo")
	mustSay(t, n2, "leave", "left\n", "node n2 handed 2100 queued events to n1")
	n1.Kill()
	n1.Start("--join", west.Peers())
	e.Start()
	early.Signal(syscall.SIGCONT)
	late.Signal(syscall.SIGCONT)
	checkComplete(t, early, "A", events)
	checkComplete(t, far, "B", events)
	late.WaitLine("summary")
	if got := late.Summary("A"); got.Count != 100 || got.Dup > 0 {
		t.Errorf("want 100 events, each once; got %+v", got)
	}
	harness.WaitMetricEqual(t, n1, 0, "floe_events_queued")
	// The counter lacks what n1 wrote to a paused subscriber's socket before it was killed.
	if got := harness.MustMetric(t, n1, "floe_events_delivered_total"); got > 2100 {
		t.Errorf("n1 delivered %v events since its restart, want at most 2100", got)
	}
}

func TestRemovedNodeHandsOverAlthoughItWasStartedWithRejoin(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n1.Start()
	n1.WaitReady()
	n2.Start("--join", n1.Peer(), "--rejoin")
	c.WaitVoters(2)
	n1.Must("create", "A")
	sub := pausedSubscriber(t, c, "ordered", 2000)
	publishKiB(t, n2, 0, 1000)
	mustSay(t, n1, "remove n2", "removed n2\n", "node n2 handed 1000 queued events to n1")
	n2.Stop()
	n2.Start("--join", n1.Peer(), "--rejoin")
	c.WaitVoters(2)
	publishKiB(t, n2, 1000, 2000)
	waitWarning(n2, "node n2 holds 1000 events until node n1", "")
	sub.Signal(syscall.SIGCONT)
	checkComplete(t, sub, "A", 2000)
}

func TestRemoveHandsOverDurableEventsThatAreInFlight(t *testing.T) {
	needs.Soak(t, "long")
	t.Parallel()
	const events = 3000
	c := floetest.StartCluster(t, 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n1.Must("create", "A")
	n1.Must("policy", "set", "A", "--durable")
	sub := peers.Subscribe(t, harness.Service(n1), peers.CPP, "A", "--mode", "oneway")
	publishKiB(t, n2, 0, 1)
	harness.WaitMetricEqual(t, n2, 1, "floe_events_delivered_total")
	sub.Signal(syscall.SIGSTOP)
	publishKiB(t, n2, 1, events+1)

	n1.Must("drain")
	if out := n1.Floe("remove", "n2"); out.Exit == 0 || !strings.Contains(out.Stderr, "3000 durable events that no member can take") {
		t.Fatalf("without a taker: %s", out)
	}
	n1.Must("drain", "--undo")
	mustSay(t, n1, "remove n2", "removed n2\n", "node n2 handed 3000 queued events to n1")
	n2.Kill()
	sub.Signal(syscall.SIGCONT)
	sub.WaitFor("every event", func([]string) bool {
		seen := map[int]bool{}
		for _, e := range sub.Events() {
			seen[e.Seq] = true
		}
		return len(seen) == events+1
	})
}

func TestStrandedEventsFailTheCheckUntilHandedOverOrGivenUp(t *testing.T) {
	needs.Soak(t, "long")
	t.Parallel()
	c := harness.StartThreeNodes(t, "--stop-timeout", "2s")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	n1.Must("create", "A")
	n1.Must("policy", "set", "A", "--durable")
	sub := pausedSubscriber(t, c, "ordered", 100)
	publishKiB(t, n3, 0, 100)
	n3.Stop()
	mustSay(t, n1, "remove n3", "removed n3\n", "strands 100 queued events (100 durable)")
	if out := n2.Floe("status", "--check"); out.Exit != 1 || !strings.Contains(out.Stdout, "floe remove n3 --force") {
		t.Fatal(out)
	}
	n1.Must("remove", "n3", "--force")
	n2.Must("status", "--check")
	n3.Start("--join", c.Peers())
	sub.Signal(syscall.SIGCONT)
	checkComplete(t, sub, "A", 100)
}

func TestRemovedNodeHandsOverWhenItIsStopped(t *testing.T) {
	t.Parallel()
	// The handover gets only the end of the stop timeout, which must be enough on a busy machine.
	c := floetest.StartCluster(t, 2, "--stop-timeout", "30s")
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n1.Must("create", "A")
	sub := pausedSubscriber(t, c, "ordered", 100)
	publishKiB(t, n2, 0, 100)
	if _, err := n1.Client(floetest.Patience).Remove(t.Context(), "n2", false); err != nil {
		t.Fatal(err)
	}
	n2.WaitLog("this node was removed")
	n2.Stop()
	sub.Signal(syscall.SIGCONT)
	checkComplete(t, sub, "A", 100)
}

func TestRemovalsReportWhatTheyDiscardOnAllNodes(t *testing.T) {
	t.Parallel()
	west, east := harness.StartThreeNodes(t), startOneNode(t)
	linkClusters(t, west, east)
	east.Nodes[0].Stop()
	n1, n2, n3 := west.Nodes[0], west.Nodes[1], west.Nodes[2]
	pausedSubscriber(t, west, "ordered", 1)
	pausedSubscriber(t, west, "oneway", 1)
	publishKiB(t, n2, 0, 20)
	publishKiB(t, n3, 0, 30)

	mustSay(t, n1, "unlink A east/B", "", `discarded 50 queued events of topic "A"`)
	waitWarning(n1, "node n2 discarded 20 queued events for link", "the link was removed (unlink)")
	mustSay(t, n1, "unsubscribe A oneway", "", "discarded 50 queued events")
	waitWarning(n1, `node n3 discarded 30 queued events for subscriber "oneway"`, "the subscription was removed (unsubscribe)")
	n3.WaitLog("backlog discarded")
	waitHandover(t, n2, n3, func(h api.Handover) bool { return h.Remaining == 30 })
	n3.Kill()
	west.WaitLeader()
	contains(t, n1.Floe("status").Stdout, "node n3 last reported 30 queued events")
	mustSay(t, n1, "remove n3", "removed n3\n", "its removal strands 30 queued events", "it last reported 30 queued events")
	mustSay(t, n1, "destroy A", "", "discarded 20 queued events")
	waitWarning(n1, `node n2 discarded 20 queued events for subscriber "ordered"`, "the topic was destroyed (destroy)")
}

func TestBacklogThatNoMemberTakesIsDeliveredAfterAJoin(t *testing.T) {
	needs.Soak(t, "long")
	t.Parallel()
	const events = 3000
	c := floetest.StartCluster(t, 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	n1.Must("create", "A")
	sub := pausedSubscriber(t, c, "ordered", events)
	publishKiB(t, n2, 0, events)
	n1.Must("drain")
	mustSay(t, n2, "leave", "left\n", "could not hand over 3000 queued events (node n1: draining", "delivered if it joins again")
	n2.AwaitEnd()
	n2.Start()
	n2.WaitAnswering()
	n2.Must("join", n1.Peer())
	sub.Signal(syscall.SIGCONT)
	checkComplete(t, sub, "A", events)
}

func TestKillDuringAHandoverDoublesNothing(t *testing.T) {
	needs.Soak(t, "long")
	t.Parallel()
	for victim, name := range []string{"taker", "giver"} {
		t.Run(name, func(t *testing.T) {
			const events, largestBatch = 100_000, 4096
			c := floetest.StartCluster(t, 2)
			taker, giver := c.Nodes[0], c.Nodes[1]
			taker.Must("create", "A")
			sub := pausedSubscriber(t, c, "twoway", 2*events)
			publishKiB(t, giver, 0, events)
			if _, err := giver.Client(floetest.Patience).Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			waitHandover(t, giver, giver, func(h api.Handover) bool { return h.Moved > 5000 && h.Remaining > 0 })
			c.Nodes[victim].Kill()
			c.Nodes[victim].Start("--join", c.Peers())
			if name == "taker" {
				giver.AwaitEnd()
				giver.Start("--join", c.Peers())
			}
			waitHandover(t, giver, giver, func(h api.Handover) bool { return h.State == api.HandoverFinished && h.Remaining == 0 })
			giver.Must("join", taker.Peer())
			sub.Signal(syscall.SIGCONT)
			for _, n := range c.Nodes {
				harness.WaitMetricEqual(t, n, 0, "floe_events_queued")
			}
			got := sub.Summary("A")
			if t.Logf("%+v", got); got.Dup > 0 || got.Count < events-largestBatch {
				t.Errorf("want %d events less at most one batch, none twice", events)
			}
		})
	}
}

func TestNodeThatWasRemovedWhileDownGetsItsBacklogDeliveredOverTLS(t *testing.T) {
	needs.Soak(t, "long")
	t.Parallel()
	for _, rejoin := range []bool{false, true} {
		t.Run(fmt.Sprint("rejoin=", rejoin), func(t *testing.T) {
			const events = 3000
			dir := floetest.Certs(t, "demo", []string{"node", "--id", "n1"}, []string{"node", "--id", "n2"}, []string{"node", "--id", "n3"})
			c := floetest.NewCluster(t, 3, "--insecure=http")
			for _, n := range c.Nodes {
				n.Flags = append(n.Flags, floetest.WithCerts(dir, n.ID)...)
				n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
			}
			c.WaitVoters(3)
			n1, n3 := c.Nodes[0], c.Nodes[2]
			n1.Must("create", "A")
			sub := pausedSubscriber(t, c, "ordered", events)
			publishKiB(t, n3, 0, events)
			n3.Stop()
			mustSay(t, n1, "remove n3", "removed n3\n", "it last reported 3000 queued events")
			n1.WaitStatus("a problem about the stranded events", func(s api.Status) bool {
				return slices.ContainsFunc(s.Problems, func(p string) bool {
					return strings.HasPrefix(p, "node n3 is out of the cluster") && strings.Contains(p, "delivered if it joins again")
				})
			})
			if rejoin {
				token := strings.TrimSpace(n1.Must("token", "join"))
				c.Kill()
				n3.Start("--join", c.Peers(), "--rejoin", "--join-token", token)
				n3.WaitLog("forwarding by the local replica")
				n1.Start("--join", c.Peers())
				c.Nodes[1].Start("--join", c.Peers())
				c.WaitVoters(3)
			} else {
				n3.Start("--join", c.Peers())
				waitHandover(t, n1, n3, func(h api.Handover) bool { return h.Moved == events })
				n3.Kill()
			}
			sub.Signal(syscall.SIGCONT)
			checkComplete(t, sub, "A", events)
		})
	}
}

func TestSlowOrderedSubscriberKeepsItsOrderThroughAHandover(t *testing.T) {
	needs.Soak(t, "long")
	t.Parallel()
	for command, stdout := range map[string]string{"leave n2": "left\n", "remove n2": "removed n2\n"} {
		for _, spool := range []string{"0", "1GiB"} {
			t.Run(command+" with a spool of "+spool, func(t *testing.T) {
				const events = 5000
				c := floetest.StartCluster(t, 2, "--spool-bytes", spool)
				c.Nodes[0].Must("create", "A")
				sub := subscribeCounting(t, harness.Service(c.Nodes[1]), "A", "ordered", events)
				sub.Behave("slow:20")
				publishKiB(t, c.Nodes[1], 0, events)
				mustSay(t, c.Nodes[0], command, stdout, "queued events to n1")
				sub.Behave("ok")
				checkComplete(t, sub, "A", events)
			})
		}
	}
}
