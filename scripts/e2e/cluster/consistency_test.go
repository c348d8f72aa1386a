package cluster

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// A topic is created on one node, linked on a second, and retrieved and published to on the third, with no delay
// between the steps. No node may miss it. Each node takes each role, over HTTP and Ice.
func TestReadYourWritesAcrossNodes(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	var https []*client.Client
	var ices []*ice.Conn
	for _, n := range c.Nodes {
		https = append(https, n.Client(floetest.Patience))
		conn := harness.DialIce(t, n)
		defer conn.Close()
		ices = append(ices, conn)
	}
	if _, err := https[0].Create(t.Context(), "sink"); err != nil {
		t.Fatal(err)
	}
	for round := range 200 {
		name := fmt.Sprint("t", round)
		a, b, third := round%3, (round+1)%3, (round+2)%3
		if _, err := https[a].Create(t.Context(), name); err != nil {
			t.Fatalf("round %d: create: %v", round, err)
		}
		if _, err := https[b].Link(t.Context(), api.NewLink{From: name, To: "sink"}); err != nil {
			t.Fatalf("round %d: link through another node: %v", round, err)
		}
		proxy, err := ices[third].TopicProxy(name, floetest.Patience)
		if err != nil {
			t.Fatalf("round %d: retrieve through the third: %v", round, err)
		}
		publisher, err := ices[third].Publisher(proxy.Identity, floetest.Patience)
		if err != nil {
			t.Fatalf("round %d: getPublisher through the third: %v", round, err)
		}
		if _, err := ices[third].Call(ice.Request{Identity: publisher.Identity, Operation: "hello", Encaps: ice.Text("x")}, floetest.Patience); err != nil {
			t.Fatalf("round %d: publish through the third: %v", round, err)
		}
		if err := https[third].Publish(t.Context(), api.Publish{Topic: name, Data: []byte("x")}); err != nil {
			t.Fatalf("round %d: native publish through the third: %v", round, err)
		}
	}
	if links, err := https[1].Links(t.Context()); err != nil || len(links) != 200 {
		t.Errorf("%d links, %v, want 200", len(links), err)
	}
}

// This repeats the check with stock Ice programs. They start slowly, so there are few rounds.
func TestReadYourWritesWithStockIceClients(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	admin := func(i int, commands ...string) {
		t.Helper()
		out, stderr, exit := peers.Admin(t, c.Nodes[i%3].Ice(), commands...)
		if exit != 0 {
			t.Fatalf("icestormadmin %q: exit %d: %s%s", commands, exit, out, stderr)
		}
	}
	admin(0, "create sink")
	for round := range 6 {
		name := fmt.Sprint("t", round)
		admin(round, "create "+name)
		admin(round+1, "link "+name+" sink 3")
		if got := peers.Publish(t, harness.Service(c.Nodes[(round+2)%3]), peers.CPP, name, "--count", "2"); got.Acked != 2 {
			t.Fatalf("round %d: publish = %+v, want 2 acknowledged events", round, got)
		}
	}
}

// The leader is frozen under load, and resumes after another node was elected. All nodes serve afterwards.
func TestFrozenLeaderRejoinsWithoutLosingChanges(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	for round := range 4 {
		frozen := c.WaitLeader()
		load := startCreateLoad(t, c.Nodes, fmt.Sprintf("round%d-", round))
		load.wait(t, 10)
		frozen.Signal(syscall.SIGSTOP)
		for _, n := range c.Nodes {
			if n != frozen {
				n.WaitStatus("under another leader", func(s api.Status) bool { return s.Leader != "" && s.Leader != frozen.ID })
			}
		}
		frozen.Signal(syscall.SIGCONT)
		begun := time.Now()
		for _, n := range c.Nodes {
			n.WaitReady()
			n.Must("create", fmt.Sprintf("after%d-%s", round, n.ID))
		}
		floetest.CheckTime(t, fmt.Sprintf("round %d: a change through each node", round), time.Since(begun), 10*time.Second)
		made := load.stop()
		c.WaitLeader()
		for _, n := range c.Nodes {
			checkHasTopics(t, n, made.acked)
		}
	}
	c.WaitSame()
}

// All nodes are killed at once under load. Every acknowledged change survives.
func TestKillAllUnderLoad(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	var acked, failed []string
	for round := range 5 {
		var loads []*createLoad
		for _, n := range c.Nodes {
			loads = append(loads, startCreateLoad(t, []*floetest.Node{n}, fmt.Sprintf("r%d-%s-", round, n.ID)))
		}
		for _, l := range loads {
			l.wait(t, 10)
		}
		c.Kill()
		for _, l := range loads {
			made := l.stop()
			acked = append(acked, made.acked...)
			failed = append(failed, made.failed...)
		}
		c.Restart()
		c.WaitLeader()
		checkHasTopics(t, c.Nodes[round%3], acked)
	}
	t.Logf("%d acknowledged creates over 5 kills of all nodes", len(acked))
	for _, name := range topicNames(t, c.Nodes[0]) { // a create that definitely failed must never take effect
		if slices.Contains(failed, name) {
			t.Errorf("create of %s was reported as failed, but took effect", name)
		}
	}
	c.WaitSame()
}

// A frozen leader keeps its connections open. Changes and reads on the other nodes must not wait for its response.
func TestFrozenLeaderDoesNotBlockFollowers(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	for _, command := range [][]string{{"create", "T"}, {"topics"}, {"status"}, {"remove", ""}} {
		hung := c.WaitLeader()
		queried := c.Followers()[0]
		if command[0] == "remove" {
			command[1] = hung.ID
		}
		hung.Signal(syscall.SIGSTOP)
		o := queried.Floe(command...)
		hung.Signal(syscall.SIGCONT)
		if o.Exit != 0 {
			t.Errorf("with a frozen leader: %v", o)
		}
		t.Logf("%s with a frozen leader: %v", command[0], o.Took.Round(time.Millisecond))
		if command[0] != "remove" {
			c.WaitVoters(3)
		}
	}
}
