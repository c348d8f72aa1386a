// Package web tests a node's web page in a real browser. The tests start nodes and fill them with awkward names. The
// script browser/look.js then opens the page in Chromium, clicks, types, reads the result, and checks that nothing
// overlaps or scrolls sideways. FLOE_SCREENSHOTS names a directory for its screenshots. Start reading at TestPage.
package web

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestMain(m *testing.M) {
	needs.ExitIfShort()
	os.Exit(floetest.Main(m))
}

// browserTimeout limits one run of the browser.
const browserTimeout = 5 * time.Minute

// runBrowser opens a node's page and runs one scenario from browser/stories.js, which gets params as JSON.
func runBrowser(t *testing.T, scenario string, n *floetest.Node, params map[string]any) {
	t.Helper()
	runBrowserAt(t, scenario, "http://"+n.HTTP()+"/", params)
}

func runBrowserAt(t *testing.T, scenario, url string, params map[string]any) {
	t.Helper()
	needs.Heavy(t)
	node, chromium := needs.Tool(t, "node"), needs.Tool(t, cmp.Or(os.Getenv("CHROMIUM"), "chromium"))
	if _, err := os.Stat("browser/node_modules/playwright-core"); err != nil {
		needs.Missing(t, "Playwright, which scripts/install-deps installs")
	}
	shots := os.Getenv("FLOE_SCREENSHOTS")
	if shots == "" {
		shots = t.TempDir()
	}
	encoded, err := json.Marshal(params)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), browserTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, node, filepath.Join("browser", "look.js"), scenario, url, shots, string(encoded))
	cmd.Env, cmd.WaitDelay = append(os.Environ(), "CHROMIUM="+chromium), time.Minute
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v\n%s", scenario, err, out)
	}
}

// oddNames are topic names that would break a page with faulty escaping or layout.
var oddNames = []string{"", `<script>document.title="broken"</script>`, `"><img src=x onerror=alert(1)>`, "line\nbreak\ttab", "  two  spaces ", "\u202egnp.exe",
	"日本語のとても長いトピックの名前です", strings.Repeat("long-", 40), "a/b?c#d&e=f%20", `C:\path`, "🚀🚀🚀", "__proto__"}

// links is the test graph, apart from oddNames. It has a fan-out, a cycle, two-way links, a chain with a shortcut,
// extreme costs, and a link to RMR messages.
var links = []api.NewLink{
	{From: "market", To: "quotes", Cost: 5}, {From: "market", To: "orders", Cost: 10}, {From: "market", To: "alarms", Cost: 1},
	{From: "quotes", To: "archive", Cost: 7}, {From: "orders", To: "archive", Cost: 3}, {From: "alarms", To: "pager", Cost: 0},
	{From: "archive", To: "market", Cost: -1}, {From: "quotes", To: "orders", Cost: 2147483647}, {From: "orders", To: "quotes", Cost: -2147483648},
	{From: "market", To: "pager", Cost: 100}, {From: "berlin", To: "paris", Cost: 2}, {From: "paris", To: "berlin", Cost: 2}, {From: "paris", To: "rome", Cost: 4},
	{From: "pager", To: "110/7", Messages: true, Cost: 6},
}

// TestPage opens the page of a cluster that has an example of everything that the page can show.
func TestPage(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	n := c.Nodes[0]
	calls := n.Client(floetest.Patience)
	createGraph(t, calls)
	startApps(t, c.Nodes[1], n)
	harness.SubscribeProxy(t, n, "quotes", "nobody:tcp -h "+n.IP+" -p 9 -t 2000", map[string]string{"retryCount": "-1"})
	harness.SubscribeProxy(t, n, "quotes", "<b>datagrams</b> -d:udp -h "+n.IP+" -p 9", nil)
	ctx, stop := context.WithCancel(t.Context())
	published := make(chan error, 1)
	go func() { published <- publish(ctx, n) }()
	sizes := []string{"wide", "phone-dark"}
	if needs.Soaking("long") || os.Getenv("FLOE_SCREENSHOTS") != "" {
		sizes = append(sizes, "wide-dark", "phone")
	}
	runBrowser(t, "page", n, map[string]any{"sizes": sizes, "odd": oddNames, "topics": 9 + 1 + len(oddNames), "links": len(links) + len(oddNames), "follower": c.Nodes[1].HTTP(), "endpoint": deadEndpoint(c.Nodes[1])})
	stop()
	if err := <-published; err != nil {
		t.Error(err)
	}
	if got := n.Must("routes", "show"); !strings.Contains(got, "mse|2000|-1|10.9.9.9:4560") {
		t.Errorf("the table that the page loaded is not there, but %.200q", got)
	}
	if got := n.Must("links", "fresh"); !strings.Contains(got, "-7") {
		t.Errorf("the link that the page made is not there: %s", got)
	}
}

func createGraph(t *testing.T, calls *client.Client) {
	t.Helper()
	made := map[string]bool{}
	create := func(name string) {
		if _, err := calls.Create(t.Context(), name); err != nil && !made[name] {
			t.Fatalf("create %q: %v", name, err)
		}
		made[name] = true
	}
	all := links
	for i, name := range oddNames {
		create(name)
		all = append(all[:len(all):len(all)], api.NewLink{From: "odd", To: name, Cost: int32(i)})
	}
	create("odd")
	for _, l := range all {
		for _, name := range []string{l.From, l.To} {
			if !made[name] && (name == l.From || !l.Messages) {
				create(name)
			}
		}
		if _, err := calls.Link(t.Context(), l); err != nil {
			t.Fatal(err)
		}
	}
}

// startApps loads a route table and starts one RMR application for each node.
func startApps(t *testing.T, nodes ...*floetest.Node) {
	t.Helper()
	var b strings.Builder
	b.WriteString("newrt|start\nmse|1000|-1|10.0.1.1:4560,10.0.1.2:4560;10.0.2.1:4560\nmse|1001|-1|%meid\nrte|1002|a-rather-long-host-name.in-some-namespace.svc.cluster.local:4560\n")
	for i := range 300 {
		fmt.Fprintf(&b, "mse|%d,10.7.0.%d:4560|%d|10.8.0.%d:4560\n", 3000+i, i%250, i, i%250)
	}
	fmt.Fprintf(&b, "mse|110|7|%s\n", deadEndpoint(nodes[0]))
	b.WriteString("newrt|end|304\nmeid_map|start\nmme_ar|10.0.2.1:38000|gnb_001 gnb_<b>002</b> gnb_003\nmeid_map|end|1\n")
	if _, err := nodes[0].Client(floetest.Patience).LoadRoutes(t.Context(), b.String(), nil); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		app, err := rmrapp.Start(rmrapp.Config{RouteManager: net.JoinHostPort(n.IP, "4561"), Every: 200 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(app.Close)
		ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
		defer cancel()
		if err := app.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

// deadEndpoint returns an endpoint on which nothing listens.
func deadEndpoint(n *floetest.Node) string { return n.IP + ":9" }

// publish publishes events until ctx is done.
func publish(ctx context.Context, n *floetest.Node) error {
	calls := client.New(client.Config{Addresses: []string{n.HTTP()}, Timeout: floetest.Patience})
	defer calls.Close()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		for _, topic := range []string{"market", "quotes", "pager", oddNames[1]} {
			err := calls.Publish(ctx, api.Publish{Topic: topic, Context: map[string]string{"cost": "3"}, Data: []byte("x")})
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// TestPageWithTokens opens the page of a node that requires tokens.
func TestPageWithTokens(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "there")
	root := strings.TrimSpace(n.Must("token", "add", "root", "--role", "cluster"))
	file := harness.TempFile(t, root)
	reader := strings.TrimSpace(n.Must("token", "add", "reader", "--role", "read", "--token-file", file))
	team := strings.TrimSpace(n.Must("token", "add", "team", "--role", "publish", "--publish", "mine",
		"--subscribe", "mine", "--token-file", file))
	runBrowser(t, "tokens", n, map[string]any{"reader": reader, "root": root, "team": team})
}

func TestPageOfANodeInNoCluster(t *testing.T) {
	t.Parallel()
	c := floetest.NewCluster(t, 2)
	n := c.Nodes[0]
	n.Start("--join", c.Nodes[1].Peer())
	n.WaitAnswering()
	runBrowser(t, "waiting", n, map[string]any{"address": n.Peer()})
}

// TestPageWithManyTopics opens the page of a node with 10 000 topics in trees, one of which has a thousand links.
func TestPageWithManyTopics(t *testing.T) {
	n := floetest.StartNode(t, "n1")
	var b strings.Builder
	const topics = 10_000
	for i := range topics {
		fmt.Fprintf(&b, "create t%05d\n", i)
	}
	for i := 1; i < topics; i++ {
		parent := i / 4
		if i%10 == 0 {
			parent = 0
		}
		fmt.Fprintf(&b, "link t%05d t%05d %d\n", parent, i, i%20)
	}
	if _, err := n.Client(floetest.Patience).Apply(t.Context(), api.Apply{Script: b.String()}); err != nil {
		t.Fatal(err)
	}
	t.Parallel() // only now, because the browsers of the other tests would leave the node little CPU for the script
	runBrowser(t, "many", n, nil)
}

func TestBrowserThatDiesAtItsStartIsStartedOnceMore(t *testing.T) {
	needs.Heavy(t)
	chromium := needs.Tool(t, cmp.Or(os.Getenv("CHROMIUM"), "chromium"))
	wrapper := filepath.Join(t.TempDir(), "chromium")
	script := fmt.Sprintf("#!/bin/sh\nmkdir \"$0.died\" && exit 1\nexec '%s' \"$@\"\n", chromium)
	if err := os.WriteFile(wrapper, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CHROMIUM", wrapper)
	n := floetest.StartNode(t, "n1")
	n.Must("create", "orders", "audit")
	runBrowser(t, "backAndForward", n, nil)
	if _, err := os.Stat(wrapper + ".died"); err != nil {
		t.Errorf("the first start did not fail: %v", err)
	}
}

// The lock file must work with any npm registry.
func TestLockFileNamesNoHost(t *testing.T) {
	lock, err := os.ReadFile("browser/package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	if text := string(lock); strings.Contains(text, "resolved") || strings.Contains(text, "://") || !strings.Contains(text, "sha512-") {
		t.Errorf("package-lock.json: contains a URL or lacks checksums:\n%s", text)
	}
}
