package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
	"floe/transport/http/backup"
)

// A backup holds the complete state of a cluster, and restores it into another cluster.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	far := floetest.StartNode(t, "far")
	far.Must("create", "X")
	old := floetest.StartCluster(t, 3)
	n := old.Nodes[0]
	n.Must("create", "A", "B", "C", "gone")
	n.Must("link", "A", "B")
	n.Must("link", "B", "C", "-3")
	n.Must("destroy", "gone")
	dir := t.TempDir()
	routes := filepath.Join(dir, "routes.rt")
	harness.WriteFile(t, routes, manyRoutes(20_000))
	n.Must("routes", "load", routes)
	n.Must("clusters", "add", "far", far.Peer())
	n.Must("link", "A", "far/X", "4")
	harness.SubscribeProxy(t, n, "A", "cat/nobody:tcp -h "+n.IP+" -p 9 -t 2000", map[string]string{"retryCount": "-1", "reliability": "ordered"})
	file := filepath.Join(dir, "first.backup")
	header := takeBackup(t, old.Followers()[0], file)
	old.WaitSame()
	before, topics, rest := old.WaitLeader().Must("status", "--json"), topicsJSON(t, n), dumpState(n)
	if !strings.Contains(before, header.Digest) || header.MEIDs != 20_000 || header.Topics != 3 || header.Links != 3 || header.Subscribers != 1 {
		t.Errorf("header %+v, status %s", header, before)
	}
	old.Kill()

	fresh := floetest.StartCluster(t, 3)
	queried := fresh.Followers()[0]
	ownID := queried.MustStatus().ClusterID
	var r api.Restored
	if err := json.Unmarshal([]byte(queried.Must("restore", "--json", "--take-over", file)), &r); err != nil {
		t.Fatal(err)
	}
	if r.Digest != header.Digest || r.ClusterID != ownID || r.From != header.ClusterID || ownID == header.ClusterID {
		t.Errorf("restore result = %+v, want the backup's digest and origin, and the cluster's own id", r)
	}
	fresh.Kill()
	fresh.Restart()
	fresh.WaitSame()
	for _, n := range fresh.Nodes {
		s := n.WaitStatus("with the content of the backup", func(s api.Status) bool { return s.Digest == header.Digest })
		if s.ClusterID != ownID || len(s.Members) != 3 {
			t.Errorf("status of %s = %+v, want the cluster's own id and 3 members", n.ID, s)
		}
	}
	if got := topicsJSON(t, queried); got != topics {
		t.Errorf("topics were\n%s\nand are\n%s", topics, got)
	}
	if got := dumpState(queried); got != rest {
		t.Errorf("state before the backup:\n%s\nafter the restore:\n%s", rest, got)
	}
	checkLinkDelivers(t, fresh.Nodes[1], fresh.Nodes[2], "A", "B")
	if again := takeBackup(t, queried, filepath.Join(dir, "second.backup")); again.Digest != header.Digest {
		t.Errorf("backed up again: %+v", again)
	}
	wantExit(t, queried.Floe("restore", file), 1, "the cluster is not empty")
	checkBadBackupsRefused(t, file)
}

// dumpState returns the CLI's listings of links, remote clusters, routes and subscribers.
func dumpState(n *floetest.Node) string {
	all := n.Must("links") + n.Must("clusters", "list", "--json") + n.Must("routes", "show")
	for line := range strings.Lines(n.Must("subscribers", "A", "--json")) {
		if strings.Contains(line, `"qos"`) || strings.Contains(line, `"proxy"`) {
			all += line
		}
	}
	return all
}

// checkBadBackupsRefused checks that restoring a truncated, corrupt or foreign file leaves an empty cluster unchanged.
func checkBadBackupsRefused(t *testing.T, file string) {
	t.Helper()
	good, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	n := floetest.StartNode(t, "n1")
	before := n.MustStatus().Digest
	for name, c := range map[string]struct{ content, wantErr string }{
		"torn":    {string(good[:len(good)/2]), "truncated or corrupt"},
		"flipped": {string(good[:5000]) + "xxxx" + string(good[5004:]), "truncated or corrupt"},
		"foreign": {"create A B\n", "not a floe backup"},
		"empty":   {"", "not a floe backup"},
	} {
		bad := filepath.Join(t.TempDir(), name)
		harness.WriteFile(t, bad, c.content)
		wantExit(t, n.Floe("restore", bad), 1, bad, c.wantErr, "nothing was changed")
	}
	if after := n.MustStatus().Digest; after != before {
		t.Errorf("the digest was %s and is %s", before, after)
	}
}

func manyRoutes(meids int) string {
	var b strings.Builder
	b.WriteString("newrt|start\nmse|20|-1|10.0.0.1:4560;10.0.0.2:4560\nmse|21,10.0.0.3:4560|5|%meid\nnewrt|end|2\nmeid_map|start\n")
	lines := 0
	for i := 0; i < meids; i += 100 {
		fmt.Fprintf(&b, "mme_ar|10.0.1.%d:38000|", i%250)
		for j := range 100 {
			fmt.Fprintf(&b, "gnb_%06d ", i+j)
		}
		b.WriteString("\n")
		lines++
	}
	fmt.Fprintf(&b, "meid_map|end|%d\n", lines)
	return b.String()
}

// takeBackup writes a backup through n and returns its header.
func takeBackup(t *testing.T, n *floetest.Node, file string) backup.Header {
	t.Helper()
	n.Must("backup", file)
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	h, _, err := backup.Copy(new(strings.Builder), f)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// checkLinkDelivers publishes on topic at one node until an event arrives on the linked topic at another. It retries
// because the publishing node learns of the subscriber with a delay.
func checkLinkDelivers(t *testing.T, at, from *floetest.Node, topic, linked string) {
	t.Helper()
	sub, err := from.Client(floetest.Patience).Subscribe(t.Context(), []string{linked})
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Close()
	came := make(chan error, 1)
	go func() {
		got, err := nextEvent(sub)
		if err == nil && string(got.Data) != "over the link" {
			err = fmt.Errorf("got %+v", got)
		}
		came <- err
	}()
	calls := at.Client(floetest.Patience)
	floetest.Eventually(t, floetest.Patience, func() error {
		if err := calls.Publish(t.Context(), api.Publish{Topic: topic, Data: []byte("over the link")}); err != nil {
			return err
		}
		select {
		case err := <-came:
			if err != nil {
				t.Fatal(err)
			}
			return nil
		case <-time.After(100 * time.Millisecond):
			return errors.New("no event arrived")
		}
	})
}

// A backup to a full disk fails, leaves no partial file, and keeps the previous backup.
func TestBackupOnFullDisk(t *testing.T) {
	t.Parallel()
	needs.Root(t, "a small file system")
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A")
	dir := filepath.Join(t.TempDir(), "small")
	mountSmall(t, dir)
	file := filepath.Join(dir, "floe.backup")
	good := takeBackup(t, n, file)
	fill(t, dir)
	n.Must("create", "B")
	for _, name := range []string{file, filepath.Join(dir, "new.backup")} {
		wantExit(t, n.Floe("backup", name), 1, "no space left")
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 2 {
		t.Errorf("files after the failed backup = %v, %v, want 2", left, err)
	}
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if h, _, err := backup.Copy(new(strings.Builder), f); err != nil || h != good {
		t.Errorf("the backup before: %+v, %v", h, err)
	}
}

// Without quorum, a backup fails and suggests --stale, which works.
func TestBackupWithoutQuorumNeedsStaleFlag(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	c.Nodes[0].Must("create", "A")
	c.WaitSame()
	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	file := filepath.Join(t.TempDir(), "floe.backup")
	wantExit(t, c.Nodes[0].Floe("backup", file), 4, "1 of 3 voters reachable, 2 needed", "--stale")
	if _, err := os.Stat(file); !os.IsNotExist(err) {
		t.Errorf("a file was made: %v", err)
	}
	c.Nodes[0].Must("backup", "--stale", file)
	n := floetest.StartNode(t, "other")
	n.Must("restore", file)
	if got := topicNames(t, n); len(got) != 1 || got[0] != "A" {
		t.Errorf("topics = %v, want A", got)
	}
}
