package monitor

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

// wideTopics returns the lines of floe topics --wide, with a bar between the columns.
func wideTopics(t *testing.T, address string, args ...string) []string {
	t.Helper()
	out, _ := clitest.MustRun(t, address, append([]string{"topics", "--wide"}, args...)...)
	return strings.Split(regexp.MustCompile(`  +`).ReplaceAllString(strings.TrimSpace(out), "|"), "\n")
}

func TestWideTopicsDescribeAllOrTheNamedOrTheGrantedTopics(t *testing.T) {
	address := clitest.WithDurableBacklog(t)
	run := func(line string) string {
		out, _ := clitest.MustRun(t, address, strings.Fields(line)...)
		return out
	}
	run("group add orders shipping")
	run("pub orders two")
	run("create a b c")
	for _, to := range []string{"a", "b", "c", "orders"} {
		run("link idle " + to)
	}
	const (
		head   = "TOPIC|SUBSCRIBERS|GROUPS|LINKS|BACKLOG|POLICY"
		orders = "orders|1 ice|shipping|-|3|--durable" // two events for the subscriber, and one for the group
	)
	want := []string{head, "a|-|-|-|0|-", "b|-|-|-|0|-", "c|-|-|-|0|-", "idle|-|-|a, b, c and 1 more|0|-", orders}
	if diff := cmp.Diff(want, wideTopics(t, address)); diff != "" {
		t.Errorf("all topics: %s", diff)
	}
	if diff := cmp.Diff([]string{head, want[1], orders}, wideTopics(t, address, "orders", "a", "orders")); diff != "" {
		t.Errorf("named topics: %s", diff)
	}
	var rows []topicRow
	err := json.Unmarshal([]byte(run("topics --wide --json idle orders")), &rows)
	if err != nil || len(rows) != 2 || len(rows[0].Links) != 4 || rows[1].Backlog != 3 || !rows[1].Policy.Durable {
		t.Errorf("JSON: %+v, %v", rows, err)
	}
	if code, _, errs := clitest.RunAt(address, "topics", "--wide", "ordres"); code == 0 || !strings.Contains(errs, "no such topic") {
		t.Errorf("a missing topic: exit code %d, %s", code, errs)
	}
	if code, _, errs := clitest.RunAt(address, "topics", "orders"); code != 2 || !strings.Contains(errs, "without --wide") {
		t.Errorf("a name without --wide: exit code %d, %s", code, errs)
	}

	root, team := filepath.Join(t.TempDir(), "root"), filepath.Join(t.TempDir(), "team")
	save := func(path, token string) {
		if err := os.WriteFile(path, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(root, run("token add root --role cluster --out -"))
	save(team, run("token add team --role read --subscribe idle --subscribe a --out - --token-file "+root))
	if diff := cmp.Diff([]string{head, want[1], "idle|-|-|a|0|-"}, wideTopics(t, address, "--token-file", team)); diff != "" {
		t.Errorf("with a grant: %s", diff)
	}
	if code, out, _ := clitest.RunAt(address, "topics", "--wide", "orders", "--token-file", team); code == 0 || out != "" {
		t.Errorf("a topic outside the grant: exit code %d, %s", code, out)
	}
}

// BenchmarkWideTopics runs floe topics --wide at a node with 10,000 durable topics. Each has a subscriber and a link,
// 500 have a backlog, and 100 of those a queue group. It should take less than a second.
func BenchmarkWideTopics(b *testing.B) {
	const topicCount, backlogs, groups = 10_000, 500, 100
	node, address, ok := clitest.TryStartNode(append([]string{"--data", b.TempDir(), "--stop-timeout", "1s"}, clitest.FreePorts...)...)
	b.Cleanup(func() { node.End() })
	if !ok {
		b.Fatalf("no node: %s", node.Err.String())
	}
	check := func(_ any, err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	c := client.New(client.Config{Addresses: []string{address}, Timeout: floetest.Patience})
	defer c.Close()
	proxy, err := proto.ParseProxy("absent:tcp -p 10000 -h " + floetest.NewIP(b))
	check(nil, err)
	imported := api.ImportIceStorm{Instance: "IceStorm"}
	var links strings.Builder
	for i := range topicCount {
		name := fmt.Sprint("t", i)
		imported.Topics = append(imported.Topics, name)
		imported.Receivers = append(imported.Receivers, api.ImportReceiver{Topic: name, Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)})
		fmt.Fprintf(&links, "link %s t%d\n", name, i^1)
	}
	check(c.SetPolicy(b.Context(), api.Policy{Pattern: ">", Durable: true}))
	check(c.ImportIceStorm(b.Context(), imported))
	check(c.Apply(b.Context(), api.Apply{Script: links.String()}))
	for _, name := range imported.Topics[:groups] {
		check(nil, c.AddGroup(b.Context(), name, "workers"))
	}
	for _, name := range imported.Topics[:backlogs] {
		check(nil, c.Publish(b.Context(), api.Publish{Topic: name}))
	}
	for b.Loop() {
		code, out, errs := clitest.RunAt(address, "topics", "--wide")
		if code != 0 || strings.Count(out, " 1 ice ") != topicCount || strings.Count(out, " 0 ") != topicCount-backlogs {
			b.Fatalf("exit code %d, stderr %s, stdout %.500s", code, errs, out)
		}
	}
}
