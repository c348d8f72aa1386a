package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

func TestStartWithoutJoinBootstrapsCluster(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "")
	s := n.WaitAnswering()
	if s.ClusterID == "" || s.Leader != s.Node || floetest.Voters(s) != 1 || len(s.Problems) != 0 {
		t.Errorf("status of a lone node: %+v", s)
	}
	n.Stop()
	n.Start()
	n.WaitReady()
	if again := n.WaitAnswering(); again.Node != s.Node || again.ClusterID != s.ClusterID {
		t.Errorf("after a restart node %s of cluster %s, before %s of %s", again.Node, again.ClusterID, s.Node, s.ClusterID)
	}
}

func TestJoinThroughAnyNode(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	leader := c.WaitLeader()
	for i, through := range []*floetest.Node{c.Followers()[0], leader} {
		n := floetest.NewNode(t, fmt.Sprintf("j%d", i))
		n.Start("--join", through.Peer())
		c.Nodes = append(c.Nodes, n)
		c.WaitVoters(3 + i)
	}
}

// Three nodes start in every possible order. The last one starts only after the first two have found each other.
func TestBootstrapExpectFormsClusterInAnyStartOrder(t *testing.T) {
	t.Parallel()
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			c := floetest.NewCluster(t, 3)
			for _, i := range order[:2] {
				c.Nodes[i].Start("--join", c.Peers(), "--bootstrap-expect", "3")
			}
			for _, i := range order[:2] {
				s := c.Nodes[i].WaitStatus("waiting for the third", func(s api.Status) bool {
					return strings.Contains(strings.Join(s.Problems, "\n"), "found so far: 2 of the 3 nodes")
				})
				if s.ClusterID != "" {
					t.Fatalf("two of three nodes bootstrapped cluster %s", s.ClusterID)
				}
			}
			c.Nodes[order[2]].Start("--join", c.Peers(), "--bootstrap-expect", "3")
			c.WaitVoters(3)
			checkOneCluster(t, c)
		})
	}
}

// checkOneCluster checks that all running nodes report the same cluster id, and returns it.
func checkOneCluster(t *testing.T, c *floetest.Cluster) string {
	t.Helper()
	ids := map[string]bool{}
	id := ""
	for _, n := range c.Running() {
		id = n.WaitAnswering().ClusterID
		ids[id] = true
	}
	if len(ids) != 1 || id == "" {
		t.Fatalf("clusters %v, want one", ids)
	}
	return id
}

// The bootstrap flags stay in the unit file, and are passed again at every restart.
func TestBootstrapFlagsAreIgnoredOnRestart(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 3)
	flags := func() []string { return []string{"--join", c.Peers(), "--bootstrap-expect", "3"} }
	for _, n := range c.Nodes {
		n.Start(flags()...)
	}
	c.WaitVoters(3)
	id := checkOneCluster(t, c)
	c.Nodes[0].Must("create", "kept")
	for round := range 10 {
		cut := c.Nodes[round%3]
		c.Kill()
		for _, n := range c.Nodes {
			if n != cut || round%2 == 0 {
				n.Start(flags()...)
			}
		}
		for _, n := range c.Running() {
			n.WaitReady()
			n.WaitLog("--bootstrap-expect and --non-voter are ignored")
		}
		if !cut.Running() { // it joins the others late
			cut.Start(flags()...)
			cut.WaitReady()
		}
		if now := checkOneCluster(t, c); now != id {
			t.Fatalf("round %d: cluster %s, before %s", round, now, id)
		}
	}
	c.WaitVoters(3)
	if got := topicNames(t, c.Nodes[1]); !slices.Equal(got, []string{"kept"}) {
		t.Errorf("topics %v after ten restarts", got)
	}
}

// A node that restarts alone with the bootstrap flags must not bootstrap a second cluster.
func TestIsolatedNodeDoesNotBootstrapAgain(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 3)
	for _, n := range c.Nodes {
		n.Start("--join", c.Peers(), "--bootstrap-expect", "3")
	}
	c.WaitVoters(3)
	id := checkOneCluster(t, c)
	c.Kill()
	alone := c.Nodes[2]
	alone.Start("--join", c.Peers(), "--bootstrap-expect", "3")
	s := alone.WaitStatus("without quorum", func(s api.Status) bool { return len(s.Problems) > 0 })
	if s.ClusterID != id || s.Leader != "" {
		t.Errorf("alone in cluster %q with leader %q, want %q and none", s.ClusterID, s.Leader, id)
	}
}

func TestNonVoterIsNeverPromoted(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 1)
	watch := floetest.NewNode(t, "watch")
	watch.Start("--join", c.Nodes[0].Peer(), "--non-voter")
	watch.WaitReady()
	c.Nodes[0].Must("create", "seen")
	if got := topicNames(t, watch); !slices.Equal(got, []string{"seen"}) {
		t.Errorf("the non-voter has topics %v", got)
	}
	watch.Must("create", "forwarded")
	watch.Kill()
	watch.Start() // --non-voter is needed only at the first start
	watch.WaitReady()
	s := watch.WaitStatus("a non-voter", func(s api.Status) bool { return s.Role == "non-voter" })
	if floetest.Voters(s) != 1 {
		t.Errorf("%d voters, want 1", floetest.Voters(s))
	}
	wantExit(t, c.Nodes[0].Floe("transfer", "watch"), 1, "node watch has no vote")
	// When the only voter dies, the non-voter has no leader and never becomes one.
	c.Nodes[0].Kill()
	watch.WaitStatus("without leader", func(s api.Status) bool { return s.Leader == "" && s.Role == "non-voter" })
	wantExit(t, watch.Floe("create", "refused"), 4, "0 of 1 voters reachable")
}

// /healthz and /readyz are checked before joining, as leader, as follower and without quorum. No node has to be ready
// for another to start.
func TestHealthAndReadinessProbesFollowNodeState(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 2)
	check := func(n *floetest.Node, want int, reason string) {
		t.Helper()
		if code, body := floetest.Get(n.HTTP(), "/readyz"); code != want || !strings.Contains(body, reason) {
			t.Errorf("node %s: /readyz %d %q, want %d %q", n.ID, code, body, want, reason)
		}
		if code, body := floetest.Get(n.HTTP(), "/healthz"); code != 200 {
			t.Errorf("node %s: GET /healthz = %d %q, want 200", n.ID, code, body)
		}
	}
	first, second := c.Nodes[0], c.Nodes[1]
	first.Start("--join", c.Peers(), "--bootstrap-expect", "2")
	first.WaitAnswering()
	check(first, 503, "in no cluster yet")
	second.Start("--join", c.Peers(), "--bootstrap-expect", "2")
	c.WaitVoters(2)
	for _, n := range c.Nodes {
		n.WaitReady()
		check(n, 200, "ready")
	}
	second.Kill()
	first.WaitStatus("without a leader", func(s api.Status) bool { return s.Leader == "" })
	check(first, 503, "leader")
}

// The --join list contains the node itself, or only an address that does not respond.
func TestJoinListMayNameSelfOrUnreachableNodes(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	leader := c.WaitLeader()
	leader.Kill()
	leader.Start("--join", c.Peers())
	leader.WaitReady()
	c.WaitVoters(3)

	lost := floetest.NewNode(t, "lost")
	nowhere := floetest.NewIP(t) + ":7400"
	lost.Start("--join", nowhere)
	s := lost.WaitStatus("reporting the unreachable address", func(s api.Status) bool {
		return strings.Contains(strings.Join(s.Problems, "\n"), "no answer from "+nowhere)
	})
	if s.Node != "lost" || s.ClusterID != "" {
		t.Errorf("status = %+v, want node lost without a cluster id", s)
	}
	if code, body := floetest.Get(lost.HTTP(), "/healthz"); code != 200 {
		t.Errorf("GET /healthz = %d %s, want 200", code, body)
	}
	if code, body := floetest.Get(lost.HTTP(), "/readyz"); code != 503 || body == "" {
		t.Errorf("/readyz %d %q, want 503 and a reason", code, body)
	}
	wantExit(t, lost.Floe("create", "early"), 4, "lost")
	host, _, _ := strings.Cut(nowhere, ":")
	late := floetest.NewNode(t, "late")
	late.IP = host
	late.Start("--join", c.Peers())
	c.Nodes = append(c.Nodes, late, lost)
	c.WaitVoters(5) // the node "lost" kept retrying until a node appeared at its --join address
}

func TestMalformedStartFlags(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "bad")
	for _, flags := range [][]string{
		{"--join", "no where"}, {"--join", "127.0.0.1:"}, {"--join", "127.0.0.1:99999"}, {"--join", ""}, {"--join", "127.0.0.1:7400,,127.0.0.2:7400"},
		{"--join", "::1:7400"}, {"--peer", "x"}, {"--peer", "off"}, {"--http", "127.0.0.1"}, {"--ice", "127.0.0.1:-1"}, {"--bind", "host"},
		{"--advertise", "0.0.0.0"}, {"--advertise", "name:7400"}, {"--rejoin"}, {"--bootstrap-expect", "3"}, {"--bootstrap-expect", "x", "--join", "127.0.0.1:7400"},
		{"--bootstrap-expect", "1", "--join", "127.0.0.1:7400"}, {"--timing", "slow"}, {"--queue-events", "0"}, {"--allow-from", "10.0.0.0/33"},
		{"--disk-stall", "-1s"}, {"--id", "a b"}, {"--id", "-x"}, {"--bootstrap-expect", "3", "--non-voter", "--join", "127.0.0.1:7400"}, {"surplus"},
	} {
		o := n.StartRefused(flags...)
		if o.Exit != 2 || !strings.Contains(o.Stderr, "error: ") || strings.Contains(o.Stderr, "goroutine ") {
			t.Errorf("%q: exit %d, want 2 and an error: %s", flags, o.Exit, o.Stderr)
		}
	}
	checkNoDataDir(t, n)
}

func TestWildcardBindNeedsFlagsAndIsNotAdvertised(t *testing.T) {
	t.Parallel()
	open := []string{"--insecure", "--allow-from", "127.0.0.0/8"}
	for _, c := range []struct {
		name    string
		flags   []string
		wantErr []string
	}{
		{"needs --insecure", []string{"--bind", "0.0.0.0", "--allow-from", "127.0.0.0/8"}, []string{"--insecure=peer"}},
		{"needs --allow-from", []string{"--bind", "0.0.0.0", "--insecure"}, []string{"--allow-from"}},
		{"ipv6 needs --insecure", []string{"--peer", "[::]:0"}, []string{"--insecure=peer"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := floetest.NewNode(t, "open")
			wantExit(t, n.StartRefused(c.flags...), 2, c.wantErr...)
			checkNoDataDir(t, n)
		})
	}
	for _, at := range []string{"0.0.0.0:0", "[::]:0"} {
		t.Run(at, func(t *testing.T) {
			n := floetest.NewNode(t, "open", append(open, "--peer", at, "--ice", at, "--http", "127.0.0.1:0")...)
			n.Start()
			checkWildcardStart(t, n)
		})
		t.Run(at+" with --advertise", func(t *testing.T) {
			n := floetest.StartNode(t, "open", append(open, "--peer", at, "--ice", at, "--advertise", "127.0.0.1")...)
			checkNoWildcardAdvertised(t, n)
		})
	}
}

// checkWildcardStart checks a node that listens on a wildcard address without --advertise. It must start if the machine
// has one obvious address, and otherwise name the missing flag.
func checkWildcardStart(t *testing.T, n *floetest.Node) {
	t.Helper()
	n.WaitLog("")
	n.IP = "127.0.0.1"
	floetest.Eventually(t, floetest.Patience, func() error {
		if n.Running() && !strings.Contains(n.Log(), "listening for http") {
			return fmt.Errorf("neither started nor refused: %s", n.Log())
		}
		return nil
	})
	if !n.Running() {
		wantExit(t, n.AwaitEnd(), 1, "no address to advertise", "--advertise IP")
		checkNoDataDir(t, n)
		return
	}
	checkNoWildcardAdvertised(t, n)
}

// checkNoWildcardAdvertised checks that the node advertises no wildcard address.
func checkNoWildcardAdvertised(t *testing.T, n *floetest.Node) {
	t.Helper()
	at := n.HTTP()
	if _, rest, ok := strings.Cut(n.Log(), "listening for http "); ok {
		at, _, _ = strings.Cut(strings.TrimSpace(rest), " ")
	}
	floetest.Eventually(t, floetest.Patience, func() error {
		code, body := floetest.Get(at, "/v1/members")
		if code != 200 || !strings.Contains(body, `"leader"`) {
			return fmt.Errorf("members: %d %s", code, body)
		}
		for _, never := range []string{"0.0.0.0", "[::]", "-h ::"} {
			if strings.Contains(body, never) {
				t.Fatalf("members advertise %s: %s", never, body)
			}
		}
		return nil
	})
}

func TestReadyCommandWithTrafficFlagFollowsNodeState(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 3)
	n := c.Nodes[0]
	ready := func(exit int, reason string, flags ...string) {
		t.Helper()
		floetest.Eventually(t, floetest.Patience, func() error {
			if o := n.Floe(append([]string{"ready"}, flags...)...); o.Exit != exit || !strings.Contains(o.Stderr, reason) {
				return errors.New(o.String())
			}
			return nil
		})
	}
	warned := func(s api.Status) bool {
		return strings.Contains(strings.Join(s.Problems, "\n"), "no further failure can be tolerated")
	}
	for _, node := range c.Nodes {
		node.Start("--join", c.Peers(), "--bootstrap-expect", "3")
		if node == n {
			n.WaitAnswering()
			ready(4, "not a member", "--traffic")
		}
	}
	c.WaitVoters(3)
	ready(0, "")
	n.WaitStatus("without a warning", func(s api.Status) bool { return !warned(s) })

	n.Must("drain")
	ready(4, "draining", "--traffic")
	n.Must("drain", "--undo")

	c.Nodes[2].Kill()
	n.WaitStatus("with a warning", warned)
	c.Nodes[1].Kill()
	ready(4, "no leader")
	ready(0, "", "--traffic")
}
