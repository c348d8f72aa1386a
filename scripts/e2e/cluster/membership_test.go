package cluster

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// A node that left stays idle when it is restarted, reports why, and does not disturb the others. "floe join" brings it
// back.
func TestNodeThatLeftCanRejoin(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3, "--timing", "wan") // so that a slow machine causes no election
	c.Nodes[0].Must("create", "kept")
	leader := c.WaitLeader()
	gone := c.Followers()[0]
	if out := gone.Must("leave"); !strings.Contains(out, "left") {
		t.Errorf("output of leave = %q, want it to contain \"left\"", out)
	}
	if o := gone.AwaitEnd(); o.Exit != 0 {
		t.Errorf("after leave: %v, want exit 0", o)
	}
	c.WaitVoters(2)
	term := leader.WaitAnswering().Term

	gone.Start("--join", c.PeersWithout(gone))
	s := gone.WaitStatus("idle", func(s api.Status) bool { return s.Role == "left" })
	if !strings.Contains(strings.Join(s.Problems, "\n"), "left") {
		t.Errorf("problems of a node that left: %v", s.Problems)
	}
	if code, body := floetest.Get(gone.HTTP(), "/readyz"); code != 503 || !strings.Contains(body, "left") {
		t.Errorf("GET /readyz = %d %q, want 503 and \"left\"", code, body)
	}
	wantExit(t, gone.Floe("leave"), 4, "left")
	wantExit(t, gone.Floe("create", "x"), 4, "left")
	gone.Must("join", leader.Peer())
	c.WaitVoters(3)
	if got := topicNames(t, gone, "--stale"); !slices.Equal(got, []string{"kept"}) {
		t.Errorf("topics after coming back: %v", got)
	}
	if s := leader.WaitAnswering(); s.Leader != leader.ID || s.Term != term {
		t.Errorf("leader %s in term %d, before %s in %d", s.Leader, s.Term, leader.ID, term)
	}
}

// A node that was removed can rejoin under its own name, with or without its data.
func TestRemovedNodeCanRejoin(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	gone := c.Followers()[0]
	c.WaitLeader().Must("remove", gone.ID)
	gone.WaitStatus("removed", func(s api.Status) bool { return s.Role == "removed" })
	c.WaitLeader().Must("create", "meanwhile")
	gone.Must("join", c.PeersWithout(gone))
	c.WaitVoters(3)

	c.WaitLeader().Must("remove", gone.ID)
	gone.WaitStatus("removed", func(s api.Status) bool { return s.Role == "removed" })
	gone.Stop()
	if err := os.RemoveAll(gone.Dir); err != nil {
		t.Fatal(err)
	}
	gone.Start("--join", c.PeersWithout(gone))
	c.WaitVoters(3)
	if got := topicNames(t, gone, "--stale"); !slices.Equal(got, []string{"meanwhile"}) {
		t.Errorf("topics of the emptied node: %v", got)
	}
	c.WaitSame()
}

// The nodes leave one by one. The last one is refused and keeps the data, and the others then rejoin it.
func TestLastNodeCannotLeave(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	c.Nodes[0].Must("create", "kept")
	for _, n := range c.Nodes[:2] {
		n.Must("leave")
		n.AwaitEnd()
	}
	last := c.Nodes[2]
	c.WaitVoters(1)
	wantExit(t, last.Floe("leave"), 1, "node n3 is the last of its cluster", "stop it instead")
	last.Stop()
	for _, n := range c.Nodes {
		n.Start("--join", c.PeersWithout(n))
	}
	last.WaitReady()
	for _, n := range c.Nodes[:2] {
		n.WaitStatus("idle", func(s api.Status) bool { return s.Role == "left" })
		n.Must("join", last.Peer())
	}
	c.WaitVoters(3)
	for _, n := range c.Nodes {
		if got := topicNames(t, n); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("%s: topics = %v, want kept", n.ID, got)
		}
	}
}

// Followers and leaders alternately leave and rejoin, while changes continue on the other nodes.
func TestChangesContinueWhileNodesLeave(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	for round := range 4 {
		gone := c.WaitLeader()
		if round%2 == 0 {
			gone = c.Followers()[0]
		}
		rest := slices.DeleteFunc(c.Running(), func(n *floetest.Node) bool { return n == gone })
		load := startCreateLoad(t, rest, fmt.Sprintf("round%d-", round))
		load.wait(t, 5)
		gone.Must("leave")
		gone.AwaitEnd()
		load.wait(t, 5)
		gone.Start()
		gone.WaitStatus("idle", func(s api.Status) bool { return s.Role == "left" })
		gone.Must("join", rest[0].Peer())
		load.wait(t, 5)
		made := load.stop()
		floetest.CheckTime(t, fmt.Sprintf("round %d: the longest gap between changes", round), made.gap, 20*time.Second)
		c.WaitVoters(3)
		checkHasTopics(t, c.Nodes[0], made.acked)
	}
}

// The test removes an unknown node, an offline node, a node that has not been seen since a restart, and an online node.
// Without quorum, removal fails.
func TestRemoveHandlesOnlineOfflineAndUnknownNodes(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 5, "--timing", "wan") // so that a slow machine causes no election
	wantExit(t, c.Nodes[0].Floe("remove", "nobody"), 1, "node nobody is not in the cluster", "floe members")
	wantExit(t, c.Nodes[0].Floe("remove", "nobody", "--force"), 1, "node nobody is not in the cluster")
	wantExit(t, c.Nodes[0].Floe("remove", c.Nodes[1].Peer()), 1, "is not in the cluster")
	wantExit(t, c.Nodes[0].Floe("remove"), 2)
	wantExit(t, c.Nodes[0].Floe("remove", ""), 2)

	offline := c.Followers()[0]
	offline.Kill()
	c.WaitLeader().Must("remove", offline.ID)
	wantExit(t, c.WaitLeader().Floe("remove", offline.ID), 1, "not in the cluster")

	unseen := c.Followers()[0]
	c.Kill()
	for _, n := range c.Nodes {
		if n != unseen && n != offline {
			n.Start("--join", c.Peers())
		}
	}
	c.WaitLeader().Must("remove", unseen.ID)

	online := c.Followers()[0]
	leader := c.WaitLeader()
	term := leader.WaitAnswering().Term
	leader.Must("remove", online.ID, "--force") // although it is alive
	online.WaitStatus("removed", func(s api.Status) bool { return s.Role == "removed" })
	if s := leader.WaitAnswering(); s.Leader != leader.ID || s.Term != term || floetest.Voters(s) != 2 {
		t.Errorf("after a forced removal: leader %s in term %d, before %s in %d; %v", s.Leader, s.Term, leader.ID, term, s.Members)
	}
	offline.Start("--join", leader.Peer()) // a removed node finds out at its next start, and stays idle
	offline.WaitStatus("removed", func(s api.Status) bool { return s.Role == "removed" })

	// Two voters are left. Once one is down, changes and removals fail for lack of quorum.
	other := slices.DeleteFunc(c.Followers(), func(n *floetest.Node) bool { return n == online || n == offline || n == leader })
	if len(other) != 1 {
		t.Fatalf("%d followers left, want 1", len(other))
	}
	other[0].Kill()
	leader.WaitStatus("without leader", func(s api.Status) bool { return s.Leader == "" })
	wantExit(t, leader.Floe("create", "x", "--timeout", "3s"), 4, "1 of 2 voters reachable")
	wantExit(t, leader.Floe("remove", other[0].ID, "--force"), 4, "1 of 2 voters reachable")
}

func TestRemoveThatWouldLoseQuorum(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	down := c.Followers()[0]
	down.Kill()
	leader := c.WaitLeader()
	up := c.Followers()[0]
	for _, id := range []string{up.ID, leader.ID} {
		wantExit(t, leader.Floe("remove", id), 1, "would lose quorum", "--force")
	}
	wantExit(t, up.Floe("leave"), 1, "would lose quorum")
	if s := leader.WaitAnswering(); floetest.Voters(s) != 3 {
		t.Errorf("members after the refusals: %v", s.Members)
	}
	leader.Must("remove", down.ID) // this improves quorum, so it needs no --force
	leader.Must("create", "fine")
}

// Every leadership transfer finishes in time. Afterwards either the target or the old leader is the leader.
func TestTransferMovesLeadershipOrFailsInTime(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3, "--timing", "wan") // so that a slow machine causes no election
	watch := c.Add("watch", "--non-voter")
	watch.WaitReady()
	leader := c.WaitLeader()
	target := c.Followers()[0]
	if target == watch {
		target = c.Followers()[1]
	}
	load := startCreateLoad(t, c.Nodes[:3], "during")
	wantExit(t, watch.Floe("transfer", leader.ID), 1, "node "+leader.ID+" is the leader already")
	wantExit(t, watch.Floe("transfer", "watch"), 1, "node watch has no vote and can't lead")
	wantExit(t, watch.Floe("transfer", "nobody"), 1, "node nobody is not in the cluster")
	wantExit(t, watch.Floe("transfer", ""), 2)
	checkLeader(t, c, leader)

	target.Signal(syscall.SIGSTOP)
	o := watch.Floe("transfer", target.ID, "--timeout", "15s")
	if o.Exit != 1 || !strings.Contains(o.Stderr, "node "+target.ID+" does not answer") && !strings.Contains(o.Stderr, "leadership stays with "+leader.ID) {
		t.Errorf("transfer to a frozen node: %v", o)
	}
	target.Signal(syscall.SIGCONT)
	checkLeader(t, c, leader)

	watch.Must("transfer", target.ID)
	checkLeader(t, c, target)
	leader.Must("transfer")
	if now := c.WaitLeader(); now == target || now == watch {
		t.Errorf("after a transfer without a target, %s leads", now.ID)
	}
	made := load.stop()
	checkHasTopics(t, c.Nodes[0], made.acked)
	t.Logf("longest gap under transfers: %v", made.gap)

	for _, n := range c.Nodes[:2] {
		n.Kill()
	}
	rest := c.Nodes[2]
	rest.WaitStatus("without leader", func(s api.Status) bool { return s.Leader == "" })
	wantExit(t, rest.Floe("transfer"), 4, "1 of 3 voters reachable")
}

// checkLeader checks that the cluster agrees on the given leader.
func checkLeader(t *testing.T, c *floetest.Cluster, leader *floetest.Node) {
	t.Helper()
	if now := c.WaitLeader(); now != leader {
		t.Errorf("leader %s, want %s", now.ID, leader.ID)
	}
}

func TestDrainGivesUpLeadershipAndReadiness(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	leader := c.WaitLeader()
	leader.Must("drain")
	if now := c.WaitLeader(); now == leader {
		t.Error("the drained node leads")
	}
	if code, text := floetest.Get(leader.HTTP(), "/readyz"); code != 503 || strings.TrimSpace(text) != "draining" {
		t.Errorf("/readyz of the drained node: %d %s", code, text)
	}
	leader.Must("create", "through-the-drained-one")
	leader.Must("drain")
	leader.Must("drain", "--undo")
	c.WaitVoters(3) // it stayed a member, and is ready again
	c.WaitLeader().Must("transfer", leader.ID)
	checkLeader(t, c, leader)

	alone := floetest.StartNode(t, "alone")
	alone.Must("drain") // having no node to hand over to is not an error
	alone.Must("drain", "--undo")
	alone.Must("create", "T")
}

func TestInvalidJoinsAreRefused(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	wantExit(t, c.Nodes[1].Floe("join", c.Nodes[0].Peer()), 1, "node n2 is a member of cluster", "already")
	wantExit(t, c.Nodes[1].Floe("join", "nowhere:x"), 2, "nowhere")
	wantExit(t, c.Nodes[1].Floe("join"), 2)
	nobody := floetest.NewIP(t) + ":7400"
	if o := c.Nodes[1].Floe("join", nobody); o.Exit != 1 && o.Exit != 4 || !strings.Contains(o.Stderr, nobody) {
		t.Errorf("join of an unreachable address: %v", o)
	}

	// Two clusters that both hold changes refuse to merge.
	other := floetest.StartNode(t, "other")
	other.Must("create", "theirs")
	c.Nodes[0].Must("create", "ours")
	ours, theirs := c.Nodes[0].WaitAnswering().ClusterID, other.WaitAnswering().ClusterID
	wantExit(t, other.Floe("join", c.Nodes[0].Peer()), 1, ours, theirs, "nothing was changed", "aside and keep it")
	wantExit(t, c.Nodes[0].Floe("join", other.Peer()), 1, ours, theirs, "nothing was changed")
	if a, b := topicNames(t, other), topicNames(t, c.Nodes[1]); !slices.Equal(a, []string{"theirs"}) || !slices.Equal(b, []string{"ours"}) {
		t.Errorf("topics %v and %v after the refusals", a, b)
	}
	c.WaitVoters(2)

	// A single-node cluster without changes may join another cluster.
	fresh := floetest.StartNode(t, "fresh")
	fresh.Must("join", c.Nodes[1].Peer())
	c.Nodes = append(c.Nodes, fresh)
	c.WaitVoters(3)
	if got := topicNames(t, fresh); !slices.Equal(got, []string{"ours"}) {
		t.Errorf("topics of the one that joined: %v", got)
	}
}

// A new node with an empty data directory takes over a dead node's address. The dead member blocks nothing.
func TestNewNodeCanReuseDeadNodesAddress(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	old := c.Followers()[0]
	old.Kill()
	renamed := floetest.NewNode(t, "renamed")
	renamed.IP = old.IP
	c.Nodes = append(slices.DeleteFunc(c.Nodes, func(n *floetest.Node) bool { return n == old }), renamed)
	renamed.Start("--join", c.PeersWithout(renamed))
	c.WaitVoters(4)
	leader := c.WaitLeader()
	s := leader.WaitStatus("listing both the old and the new node", func(s api.Status) bool {
		r := floetest.Roles(s)
		return r[old.ID] == "unreachable" && (r["renamed"] == "follower" || r["renamed"] == "leader")
	})
	if len(s.Members) != 4 {
		t.Errorf("members = %v, want 4", s.Members)
	}
	leader.Must("remove", old.ID)
	c.WaitVoters(3)
	for _, n := range c.Nodes {
		n.WaitStatus("healthy with 3 members", func(s api.Status) bool { return len(s.Members) == 3 && len(s.Problems) == 0 })
	}
}

// Short-lived members accumulate. They stay listed, but block nothing and do not slow down later joins.
func TestDeadMembersDoNotSlowJoins(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	var took []time.Duration
	var dead []string
	for i := range 10 {
		n := floetest.NewNode(t, fmt.Sprintf("short%d", i))
		n.Start("--join", c.Peers(), "--non-voter")
		n.WaitReady()
		took = append(took, n.Since())
		n.Kill()
		dead = append(dead, n.ID)
	}
	t.Logf("joins took %v", took)
	floetest.CheckTime(t, "the tenth join", took[9], 2*took[0]+15*time.Second)
	s := c.Nodes[0].WaitStatus("listing all dead nodes as unreachable", func(s api.Status) bool {
		return !slices.ContainsFunc(dead, func(id string) bool { return floetest.Roles(s)[id] != "unreachable" })
	})
	if floetest.Voters(s) != 3 {
		t.Errorf("%d voters, want 3", floetest.Voters(s))
	}
	for _, id := range dead {
		c.Nodes[1].Must("remove", id)
	}
	for _, n := range c.Nodes {
		n.WaitStatus("healthy with 3 members", func(s api.Status) bool { return len(s.Members) == 3 && len(s.Problems) == 0 })
	}
}
