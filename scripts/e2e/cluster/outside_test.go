package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// An empty list or export would look like that of a cluster without topics.
func TestNodeInNoClusterHasNoStateToRead(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 2)
	member, waiting := c.Nodes[0], c.Nodes[1]
	waiting.Start("--join", member.Peer())
	waiting.WaitAnswering()
	dir := filepath.Join(t.TempDir(), "export")
	for _, command := range []string{"topics", "links A", "graph", "routes show", "history", "watch", "export " + dir} {
		wantExit(t, waiting.Floe(append(strings.Fields(command), "--stale", "--timeout", "1s")...), api.ExitUnreachable, "in no cluster")
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("the export wrote files")
	}
	waiting.Must("status", "--stale")
	waiting.Must("members", "--stale")

	member.Start()
	member.WaitReady()
	waiting.WaitReady()
	member.Must("create", "A")
	if got := topicNames(t, waiting, "--stale"); !slices.Equal(got, []string{"A"}) {
		t.Errorf("topics after the join: %v", got)
	}
}

// A removed node hears of no further event or change, so its quiet streams must not stay open.
func TestStreamsMoveFromARemovedNodeToAMember(t *testing.T) {
	t.Parallel()
	member, removed := harness.StartWithNonVoter(t)
	member.Must("create", "A")
	ctx := harness.Context(t)
	both := client.New(client.Config{Addresses: []string{removed.HTTP(), member.HTTP()}, Timeout: floetest.Patience})
	defer both.Close()
	events, err := both.Subscribe(ctx, []string{"A"})
	if err != nil {
		t.Fatal(err)
	}
	defer events.Close()
	changes := both.Watch(ctx, nil)
	defer changes.Close()
	if _, err := changes.Next(); err != nil {
		t.Fatal(err)
	}

	member.Must("remove", removed.ID)
	if ev, err := events.Next(); err != nil || !strings.Contains(ev.Gap, "no longer a member") {
		t.Fatalf("after the removal: %+v, %v; want a gap", ev, err)
	}
	member.Must("pub", "A", "later")
	if ev, err := events.Next(); err != nil || ev.Received == nil {
		t.Errorf("%+v, %v; want the event", ev, err)
	}
	member.Must("create", "B")
	for created := false; !created; {
		ev, err := changes.Next()
		if err != nil {
			t.Fatal(err)
		}
		created = ev.Change != nil && ev.Change.Text == "create B"
	}
	wantExit(t, removed.Floe("watch", "--from", "1", "--timeout", "1s"), api.ExitUnreachable, "no longer a member")
}

// A removed node never hears that a token was removed after it.
func TestRemovedNodeServesNoStateToAnOldToken(t *testing.T) {
	t.Parallel()
	member, removed := harness.StartWithNonVoter(t)
	dir := t.TempDir()
	root, old := filepath.Join(dir, "root.token"), filepath.Join(dir, "old.token")
	member.Must("create", "secret")
	member.Must("token", "add", "root", "--role", "cluster", "--out", root)
	member.TokenFile, removed.TokenFile = root, old
	member.Must("token", "add", "old", "--role", "cluster", "--out", old)
	removed.Must("topics")

	member.Must("remove", removed.ID)
	member.Must("token", "remove", "old")
	wantRefusals := func() {
		t.Helper()
		removed.WaitStatus("removed", func(s api.Status) bool { return s.Role == "removed" })
		for _, command := range []string{"topics", "graph", "history", "token list", "backup " + filepath.Join(dir, "backup")} {
			wantExit(t, removed.Floe(append(strings.Fields(command), "--stale")...), api.ExitUnreachable, "no longer a member", "floe join")
		}
		wantExit(t, removed.Floe("clients"), api.ExitUnreachable, "no longer a member", "floe join")
		if o := removed.Floe("failed", "list", "--stale"); !strings.Contains(o.Stdout, "RECEIVER") { // it lacks the members' files
			t.Errorf("failed list on the node's machine: %v", o)
		}
		removed.Must("drain")
		removed.Must("drain", "--undo")
	}
	wantRefusals()
	removed.Stop()
	removed.Start()
	wantRefusals()

	removed.Must("join", member.Peer(), "--join-token", strings.TrimSpace(member.Must("token", "join")))
	removed.TokenFile = root
	removed.WaitReady()
	if got := topicNames(t, removed, "--stale"); !slices.Equal(got, []string{"secret"}) {
		t.Errorf("topics after the join: %v", got)
	}
}
