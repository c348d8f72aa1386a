package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestNodeRestartsAtNewAddress(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	moved := c.Followers()[0]
	old := moved.Peer()
	moved.Kill()
	moved.Move()
	moved.Start("--join", c.Peers())
	c.WaitVoters(3)
	for _, n := range c.Nodes {
		s := n.WaitStatus("a follower at the new address", func(s api.Status) bool {
			return addressOf(s, moved.ID) == moved.Peer() && floetest.Roles(s)[moved.ID] == "follower"
		})
		if len(s.Members) != 3 {
			t.Errorf("members at %s = %v, want 3", n.ID, s.Members)
		}
		if out := n.Must("members", "--json"); strings.Contains(out, old) {
			t.Errorf("%s still names %s: %s", n.ID, old, out)
		}
	}
	// The moved node can lead and accept changes.
	c.WaitLeader().Must("transfer", moved.ID)
	moved.Must("create", "through-the-moved-one")
}

func addressOf(s api.Status, id string) string {
	for _, m := range s.Members {
		if m.ID == id {
			return m.Address
		}
	}
	return ""
}

// First all nodes and then a majority restart at new addresses. They need only a --join list that reaches another node.
func TestAllNodesRestartAtNewAddresses(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	c.Nodes[0].Must("create", "A", "B")
	c.Nodes[1].Must("link", "A", "B", "-3")
	before := topicsJSON(t, c.Nodes[0])
	for _, moves := range [][]int{{0, 1, 2}, {0, 2}} {
		for _, i := range moves {
			c.Nodes[i].Kill()
		}
		for _, i := range moves {
			c.Nodes[i].Move()
		}
		for _, i := range moves {
			c.Nodes[i].Start("--join", c.Peers())
		}
		c.WaitVoters(3)
		for _, n := range c.Nodes {
			if got := topicsJSON(t, n); got != before {
				t.Errorf("%s: topics now %s, before %s", n.ID, got, before)
			}
			if got := n.Must("links"); got != "A to B with cost -3\n" {
				t.Errorf("%s: links = %q, want A to B with cost -3", n.ID, got)
			}
		}
	}
	c.WaitSame()
}

// topicsJSON returns the list of topics with their ids.
func topicsJSON(t *testing.T, n *floetest.Node) string {
	t.Helper()
	return n.Must("topics", "--json")
}

func TestTopicsSurviveRestartOfMajority(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	c.Nodes[0].Must("create", "kept")
	leader := c.WaitLeader()
	other := c.Followers()[0]
	leader.Kill()
	other.Kill()
	leader.Start()
	other.Start()
	c.WaitVoters(3)
	for _, n := range c.Nodes {
		if got := topicNames(t, n); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("%s: topics = %v, want kept", n.ID, got)
		}
	}
}

// A node that restarts while all others are gone still serves lookups and publishing from its last applied state.
func TestCutOffNodeServesItsLastState(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	survivor := c.Followers()[0]
	survivor.Must("create", "first")
	survivor.Must("create", "last")
	time.Sleep(3 * time.Second) // a node stores its applied index within 0.8 s, and nothing shows when it has
	c.Kill()
	survivor.Start("--join", c.Peers())
	survivor.WaitStatus("looking for the others", func(s api.Status) bool { return s.Role == "follower" || s.Role == "candidate" })

	o := survivor.Floe("topics")
	wantExit(t, o, 4, "1 of 3 voters reachable")
	floetest.CheckTime(t, "topics without quorum", o.Took, 20*time.Second)
	o = survivor.Floe("create", "refused")
	wantExit(t, o, 4, "1 of 3 voters reachable")
	floetest.CheckTime(t, "create without quorum", o.Took, 20*time.Second)
	o = survivor.Floe("topics", "--stale")
	if o.Exit != 0 || o.Stdout != "first\nlast\n" || !strings.Contains(o.Stderr, survivor.ID) {
		t.Errorf("topics --stale: %v, want both topics and a note that names the node", o)
	}
	if code, body := floetest.Get(survivor.HTTP(), "/readyz"); code != 503 || !strings.Contains(body, "leader") {
		t.Errorf("/readyz %d %q, want 503 and the reason", code, body)
	}
	checkPublishWithoutQuorum(t, survivor, "last")
}

// checkPublishWithoutQuorum publishes over Ice and over HTTP on a node without quorum, and receives both events.
func checkPublishWithoutQuorum(t *testing.T, n *floetest.Node, topic string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()
	sub, err := n.Client(floetest.Patience).Subscribe(ctx, []string{topic})
	if err != nil {
		t.Fatalf("subscribe without quorum: %v", err)
	}
	defer sub.Close()
	conn := harness.DialIce(t, n)
	defer conn.Close()
	proxy, err := conn.TopicProxy(topic, floetest.Patience)
	if err != nil {
		t.Fatalf("retrieve without quorum: %v", err)
	}
	publisher, err := conn.Publisher(proxy.Identity, floetest.Patience)
	if err != nil {
		t.Fatalf("getPublisher without quorum: %v", err)
	}
	if _, err := conn.Call(ice.Request{Identity: publisher.Identity, Operation: "hello", Encaps: ice.Text("x")}, floetest.Patience); err != nil {
		t.Fatalf("publish without quorum: %v", err)
	}
	n.Must("pub", topic, "native")
	for _, want := range []string{"hello", "message"} {
		if got, err := nextEvent(sub); err != nil || got.Operation != want {
			t.Fatalf("event %+v, %v, want operation %s", got, err, want)
		}
	}
}

// nextEvent returns the next event of a stream.
func nextEvent(s *client.Stream) (*api.Received, error) {
	for {
		e, err := s.Next()
		if err != nil || e.Received != nil {
			return e.Received, err
		}
	}
}

// The node that missed the last change restarts first. The change must survive.
func TestStaleNodeRestartingFirstLosesNoChange(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	stale := c.Followers()[0]
	// The second create records on every disk that all three nodes are voters.
	c.Nodes[0].Must("create", "A", "B")
	stale.WaitStatus("holding both topics", func(s api.Status) bool { return s.Topics == 2 })
	stale.Kill()
	c.Running()[0].Must("create", "T")
	c.Kill()
	stale.Start("--join", c.Peers())
	stale.WaitStatus("looking for the others", func(s api.Status) bool { return s.Role == "follower" || s.Role == "candidate" })
	wantExit(t, stale.Floe("create", "alone"), 4, "1 of 3 voters reachable")
	c.Restart()
	c.WaitVoters(3)
	for _, n := range c.Nodes {
		if got := topicNames(t, n); !slices.Equal(got, []string{"A", "B", "T"}) {
			t.Errorf("%s: topics %v, want A, B and T", n.ID, got)
		}
	}
}

// A read right after a restart either returns every acknowledged change or fails.
func TestReadAfterRestartIsNeverStale(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	c := n.Client(floetest.Patience)
	for round := range 25 {
		if _, err := c.Create(t.Context(), string(rune('a'+round))); err != nil {
			t.Fatal(err)
		}
		n.Kill()
		n.Start()
		floetest.Eventually(t, floetest.Patience, func() error {
			got, err := c.Topics(t.Context())
			if err == nil && len(got) != round+1 {
				t.Fatalf("round %d: %d topics right after the restart, want %d", round, len(got), round+1)
			}
			return err
		})
	}
}

func TestRestartedLeaderRejoinsAsFollower(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	off := c.WaitLeader()
	off.Kill()
	rest := c.Followers()
	for _, n := range c.Running() {
		n.WaitStatus("listing the old leader as unreachable", func(s api.Status) bool { return floetest.Roles(s)[off.ID] == "unreachable" })
	}
	rest[0].Must("create", "meanwhile")
	off.Start()
	c.WaitVoters(3)
	off.WaitStatus("a follower", func(s api.Status) bool { return s.Role == "follower" })
	if got := topicNames(t, off, "--stale"); !slices.Equal(got, []string{"meanwhile"}) {
		t.Errorf("topics of the restarted node: %v", got)
	}
}

func TestFiveNodesRestartAtOnce(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 5)
	for range 3 {
		c.Kill()
		c.Restart()
		for _, n := range c.Nodes {
			n.WaitStatus("seeing five alive", func(s api.Status) bool {
				for _, role := range floetest.Roles(s) {
					if role != "leader" && role != "follower" {
						return false
					}
				}
				return len(s.Members) == 5
			})
		}
	}
}
