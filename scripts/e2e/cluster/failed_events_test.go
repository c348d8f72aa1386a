package cluster

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// idRecorder is a subscriber of the topic A that records the floe.id of each event that it accepts.
type idRecorder struct {
	throws atomic.Bool
	mu     sync.Mutex
	ids    []string
}

func recordIDs(t *testing.T, n *floetest.Node, identity string) *idRecorder {
	s := new(idRecorder)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	t.Cleanup(ice.ServeOrBreak(l, func(r *proto.Request) error {
		id, isEvent := r.Context.Lookup("floe.id")
		if !isEvent {
			return nil
		}
		if s.throws.Load() {
			return ice.ErrThrow
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ids = append(s.ids, string(id))
		return nil
	}).Close)
	proxy := fmt.Sprintf("%s:tcp -h 127.0.0.1 -p %d", identity, l.Addr().(*net.TCPAddr).Port)
	harness.SubscribeProxy(t, n, "A", proxy, map[string]string{"reliability": "ordered"})
	return s
}

func (s *idRecorder) await(t *testing.T, events int) (ids []string) {
	t.Helper()
	waitUntil(t, "the events", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		ids = slices.Clone(s.ids)
		return len(ids) >= events
	})
	return ids
}

// startDurablePair starts two clusters with a durable topic A. The flags are for east, which knows west.
func startDurablePair(t *testing.T, flags ...string) (east, west *floetest.Node) {
	east, west = floetest.NewNode(t, "east"), floetest.NewNode(t, "west")
	east.Start(flags...)
	west.Start()
	for _, n := range []*floetest.Node{east, west} {
		n.WaitReady()
		n.Must("create", "A")
		n.Must("policy", "set", "A", "--durable", "--retry", "300ms")
	}
	east.Must("clusters", "add", "west", west.Peer())
	return east, west
}

// takeFailedFile waits for a problem with that text, and moves the only file of failed events out of the spool.
func takeFailedFile(t *testing.T, n *floetest.Node, problem string) string {
	n.WaitStatus(problem, func(s api.Status) bool { return strings.Contains(fmt.Sprint(s.Problems), problem) })
	files, _ := filepath.Glob(filepath.Join(n.Dir, "spool", "failed", "*"))
	if len(files) != 1 {
		t.Fatalf("files of failed events: %q", files)
	}
	moved := filepath.Join(t.TempDir(), "failed.jsonl")
	noError(t, os.Rename(files[0], moved))
	return moved
}

func TestFailedEventReturnsOnlyToItsSubscriber(t *testing.T) {
	east, west := startDurablePair(t)
	if out := east.Floe("link", "A", "west/A"); out.Exit != 0 || strings.Contains(out.Stderr, "size") {
		t.Fatalf("a link between equal limits: %+v", out)
	}
	const identity = `shop/bill\/ing\351`
	billing, shipping, far := recordIDs(t, east, identity), recordIDs(t, east, "shipping"), recordIDs(t, west, "far")
	billing.throws.Store(true)
	east.Must("pub", "A", "one")
	file := takeFailedFile(t, east, "kept failing on are set aside")
	billing.throws.Store(false)

	line, err := os.ReadFile(file)
	noError(t, err)
	noError(t, os.WriteFile(file, append(line, `{"topic":"A","text":"an older line, for all"}`...), 0o600))
	east.Must("pub", "--replay", file)
	want := billing.await(t, 2)
	for _, other := range []*idRecorder{shipping, far} {
		if got := other.await(t, 2); !slices.Equal(got, want) {
			t.Errorf("got the ids %q, want %q", got, want)
		}
	}

	east.Must("unsubscribe", "A", identity)
	wantExit(t, east.Floe("pub", "--replay", file), 1, "only for the subscriber")
	wantExit(t, east.Floe("pub", "--replay", file, "A"), 1, "only for the subscriber")
	east.Must("create", "B")
	wantExit(t, east.Floe("pub", "--replay", file, "B"), 0, "published 2 events")
}

func TestFailedEventNeedsThePermissionToManageItsTopic(t *testing.T) {
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A")
	recordIDs(t, n, "s")
	write := func(text string) string {
		file := filepath.Join(t.TempDir(), "file")
		noError(t, os.WriteFile(file, []byte(text), 0o600))
		return file
	}
	file := write(`{"topic":"A","subscriber":"s","text":"one"}`)
	admin := write(n.Must("token", "add", "admin", "--role", "cluster"))
	replayAs := func(args ...string) floetest.Output {
		token := write(n.Must(append([]string{"token", "add", "--token-file", admin}, args...)...))
		return n.Floe("pub", "--replay", file, "--token-file", token)
	}
	wantExit(t, replayAs("publisher", "--role", "publish"), 1, "needs the role operate")
	wantExit(t, replayAs("neighbor", "--publish", "A", "--manage", "B"), 1, "permission denied")
	wantExit(t, replayAs("owner", "--publish", "A", "--manage", "A"), 0, "published 1 event")
}

func TestFailedEventThatWasTooLargeCrossesOnlyItsLink(t *testing.T) {
	raised := []string{"--message-size-max", "4194304"}
	east, west := startDurablePair(t, raised...)
	wantExit(t, east.Floe("link", "A", "west/A", "9"), 0, "lower --message-size-max (1048576 bytes)")
	near, far := recordIDs(t, east, "near"), recordIDs(t, west, "far")
	large := `{"topic":"A","cost":5,"text":"` + strings.Repeat("x", 1_500_000) + `"}`
	wantExit(t, floetest.FloeInput(t, large, "pub", "--replay", "-", "--addr", east.HTTP()), 0, "")
	file := takeFailedFile(t, east, "are too large for a link")

	west.Stop()
	west.Start(raised...)
	west.WaitReady()
	east.Must("link", "A", "west/A", "1", "--replace")
	east.Must("pub", "--replay", file)
	east.Must("pub", "A", "small")
	if got, want := far.await(t, 2), near.await(t, 2); !slices.Equal(got, want) {
		t.Errorf("got the ids %q, want %q", got, want)
	}
	east.Must("unlink", "A", "west/A")
	wantExit(t, east.Floe("pub", "--replay", file), 1, "only for the link")
}

// failOnEach publishes an event of topic A through each node, and waits until all are set aside.
func failOnEach(t *testing.T, s *idRecorder, nodes ...*floetest.Node) {
	s.throws.Store(true)
	for _, n := range nodes {
		n.Must("pub", "A", "bad")
	}
	waitUntil(t, "the failed events", func() bool {
		return strings.Count(nodes[0].Floe("failed", "list").Stdout, "refused") == len(nodes)
	})
	s.throws.Store(false)
}

func TestFailedCommandsCoverAllNodesAndNameASilentOne(t *testing.T) {
	c := floetest.StartCluster(t, 3)
	n, down := c.WaitLeader(), c.Followers()[0]
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable", "--retry", "300ms")
	billing, shipping := recordIDs(t, n, "billing"), recordIDs(t, n, "shipping")
	failOnEach(t, billing, c.Running()...)
	wantShown := func(events int, args ...string) {
		t.Helper()
		if out := n.Must(append([]string{"failed", "show"}, args...)...); strings.Count(out, `"subscriber":"billing"`) != events {
			t.Errorf("show %q printed %q, want %d events", args, out, events)
		}
	}
	n.Must("failed", "discard", "--diff")
	wantShown(3, "A", "billing")
	wantShown(0, "A", "shipping")
	wantShown(0, "B")

	down.Kill()
	wantExit(t, n.Floe("failed", "replay", "A"), 4, "node "+down.ID)
	for _, id := range billing.await(t, 2) {
		if all := shipping.await(t, 3); len(all) != 3 || !slices.Contains(all, id) {
			t.Errorf("replayed %q, and the other subscriber has %q", id, all)
		}
	}
	down.Start()
	down.WaitReady()
	waitUntil(t, "all nodes", func() bool { return n.Floe("failed", "list").Exit == 0 })
	n.Must("unsubscribe", "A", "billing")
	wantExit(t, n.Floe("failed", "replay"), 1, "only for the subscriber")
	n.Must("destroy", "A")
	wantExit(t, n.Floe("failed", "replay"), 1, "floe failed discard")
	wantShown(1)
	n.Must("failed", "discard", "A")
	n.WaitStatus("no failed events", func(s api.Status) bool { return !strings.Contains(fmt.Sprint(s.Problems), "set aside") })
	wantShown(0)
}

func TestFailedCommandsFollowGrants(t *testing.T) {
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable", "--retry", "300ms")
	s := recordIDs(t, n, "s")
	failOnEach(t, s, n)
	token := func(args ...string) (flag string) {
		file := filepath.Join(t.TempDir(), "token")
		noError(t, os.WriteFile(file, []byte(n.Must(append([]string{"token", "add"}, args...)...)), 0o600))
		return "--token-file=" + file
	}
	admin := token("admin", "--role", "cluster")
	neighbor := token("neighbor", admin, "--manage", "B", "--publish", "A", "--subscribe", "A")
	reader := token("reader", admin, "--manage", "A", "--subscribe", "A")
	writer := token("writer", admin, "--manage", "A", "--publish", "A")
	wantExit(t, n.Floe("failed", "discard", "A", neighbor), 1, "permission denied")
	n.Must("failed", "discard", neighbor)
	wantExit(t, n.Floe("failed", "show", writer), 1, "permission denied")
	wantExit(t, n.Floe("failed", "replay", reader), 1, "permission denied")
	own := n.Must("failed", "show", reader)

	files, err := filepath.Glob(filepath.Join(n.Dir, "spool", "failed", "*"))
	noError(t, err)
	noError(t, os.WriteFile(files[0], []byte(own+"\n"+`{"topic":"B","text":"secret"}`), 0o600))
	if out := n.Floe("failed", "show", reader); out.Exit == 0 || strings.Contains(out.Stdout, "secret") {
		t.Errorf("a file of two topics, with a grant for one: %+v", out)
	}
	if out := n.Must("failed", "show", admin); !strings.Contains(out, "secret") {
		t.Errorf("a file of two topics, without a grant: %q", out)
	}
	noError(t, os.WriteFile(files[0], []byte(own), 0o600))

	n.Must("failed", "replay", writer)
	s.await(t, 1)
}

func TestSalvagedEventsReachOnlyTheSubscriberThatLacksThem(t *testing.T) {
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A")
	n.Must("policy", "set", "A", "--durable", "--retry", "1h")
	billing, audit := recordIDs(t, n, "billing"), recordIDs(t, n, "shop/audit")
	backup := filepath.Join(t.TempDir(), "backup")
	n.Must("backup", backup)
	publishNumbered(t, n, 0, 100)
	audit.await(t, 100)
	audit.throws.Store(true)
	publishNumbered(t, n, 100, 110)
	billing.await(t, 110)
	n.Stop()
	audit.throws.Store(false)
	wantExit(t, floetest.Floe(t, "restore", backup, "--yes", "--data", n.Dir), 0)
	n.Start()
	n.WaitReady()

	aside := firstMatch(t, filepath.Join(n.Dir, "backup-before-restore-*"))
	wantExit(t, floetest.Floe(t, "salvage", aside), 0)
	recordings, err := filepath.Glob(filepath.Join(aside, "receivers", "*.jsonl"))
	noError(t, err)
	for _, file := range recordings {
		n.Must("pub", "--replay", file, "--speed", "max")
	}
	n.Must("pub", "A", "last")
	if got, want := audit.await(t, 111), billing.await(t, 111); len(got) != 111 || !slices.Equal(got, want) {
		t.Errorf("audit has the ids %q, and billing %q", got, want)
	}
}
