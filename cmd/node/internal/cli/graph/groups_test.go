package graph

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
)

const withGroup = "create orders; policy set orders --durable --retry 5s; group add orders billing"

func TestUndoFileKeepsGroupsDurable(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	prune := func(script string) (note string) {
		_, errs := floe(0, script, "apply", "--prune", "-")
		return regexp.MustCompile(`to undo: .*`).FindString(errs)
	}
	const withoutGroup = "create orders; policy set other --max-age 1h; group none"
	for _, c := range []struct{ name, before, change string }{
		{"group and policy added", withoutGroup, withGroup},
		{"group and policy removed", withGroup, withoutGroup},
		{"topic destroyed", withGroup, "create other; policy none"},
		{"policy replaced", withGroup, "policy set * --durable"},
	} {
		prune(c.before)
		note := prune(c.change)
		if out := clitest.RunPrinted(t, note); strings.Contains(out, "not undone") {
			t.Errorf("%s: %s", c.name, out)
		}
		floe(0, c.before, "apply", "--prune", "--diff", "--exit-code", "-")
		if out := clitest.RunPrinted(t, note); out != "no change\n" {
			t.Errorf("%s: the second undo printed %q", c.name, out)
		}
	}

	prune(withoutGroup)
	note := prune("policy set orders --durable")
	floe(0, "", "group", "add", "orders", "later")
	if out := clitest.RunPrinted(t, note); !strings.Contains(out, "not undone") || !strings.Contains(out, "no longer be durable") {
		t.Errorf("an undo of the policy of a later group printed %q", out)
	}
}

func TestGroupsOutsideAGrantAreNeitherListedNorChanged(t *testing.T) {
	_, address := clitest.StartNode(t)
	dir := t.TempDir()
	floe, root, app := clitest.Runner(t, address, dir), filepath.Join(dir, "root"), filepath.Join(dir, "app")
	floe(0, "create own seen hidden; policy set * --durable; group add own a; group add seen a; group add hidden a", "apply", "-")
	floe(0, "", "token", "add", "root", "--role", "cluster", "--out", root)
	floe(0, "", "token", "add", "app", "--manage", "own", "--subscribe", "seen", "--out", app, "--token-file", root)
	if out, _ := floe(0, "", "group", "list", "--token-file", app); !strings.Contains(out, "seen") || strings.Contains(out, "hidden") {
		t.Errorf("list: %s", out)
	}
	for _, command := range []string{"group add seen b", "group add hidden a", "group remove seen a", "unsubscribe seen group/a", "group list hidden"} {
		if _, errs := floe(1, "", append(strings.Fields(command), "--token-file", app)...); !strings.Contains(errs, "permission denied") {
			t.Errorf("%s: %s", command, errs)
		}
	}
	if out, _ := floe(0, "group none", "apply", "--prune", "-", "--token-file", app); out != "- group a of own\n" {
		t.Errorf("prune: %q", out)
	}
}

// startWithNATS starts a node, and returns a NATS connection to it.
func startWithNATS(t *testing.T, flags ...string) (address string, conn *nats.Conn) {
	node, address := clitest.StartNode(t, append(flags, "--nats", "127.0.0.1:0", "--stop-timeout", "100ms")...)
	listener, _ := clitest.AwaitMatch(&node.Out, `listening for nats +(\S+)`, nil)
	conn, err := nats.Connect(listener, nats.Timeout(floetest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return address, conn
}

func joinBilling(t *testing.T, conn *nats.Conn) *nats.Subscription {
	worker, err := conn.QueueSubscribeSync("orders", "billing")
	if err == nil {
		err = conn.Flush()
	}
	if err != nil {
		t.Fatal(err)
	}
	return worker
}

// awaitOutput repeats a command until its standard output matches a pattern.
func awaitOutput(t *testing.T, address, command, pattern string) {
	t.Helper()
	var out, errs string
	clitest.WaitFor(t, func() bool {
		_, out, errs = clitest.RunAt(address, strings.Fields(command)...)
		return regexp.MustCompile("(?m)" + pattern).MatchString(out)
	})
	if t.Failed() {
		t.Fatalf("floe %s does not print %s:\n%s%s", command, pattern, out, errs)
	}
}

// awaitStderr is like awaitOutput for a text on standard error.
func awaitStderr(t *testing.T, address, command, text string) {
	t.Helper()
	clitest.WaitFor(t, func() bool {
		_, _, errs := clitest.RunAt(address, strings.Fields(command)...)
		return strings.Contains(errs, text)
	})
}

func TestCommandsNameAGroupAsAGroup(t *testing.T) {
	node, first := clitest.StartNode(t, "--id", "n1", "--stop-timeout", "100ms")
	peer, _ := clitest.AwaitMatch(&node.Out, `listening for peer +(\S+)`, nil)
	second, conn := startWithNATS(t, "--id", "n2", "--join", peer)
	floe := clitest.Runner(t, first, t.TempDir())
	floe(0, withGroup, "apply", "-")
	awaitOutput(t, second, "group list --stale", `billing`)
	floe(0, "", "pub", "orders", "one")
	clitest.MustRun(t, second, "pub", "orders", "two")
	awaitOutput(t, first, "group list", `^orders +billing +0 +2 `)
	awaitOutput(t, first, "trace topic orders", `orders -> group billing with 0 workers: would wait for a worker; 1 queued`)
	awaitOutput(t, first, "subscribers --all", `\Aorders: subscribers:\n\tgroup/billing \(group\)\n\z`)
	awaitOutput(t, first, "clients --protocol group", `^group-\d+ +- +billing +- .* 2 +orders$`)
	awaitOutput(t, first, "clients --protocol ice --json", `\A\[\]`)
	awaitOutput(t, first, "status", `n2 +group billing of orders$`)
	awaitStderr(t, first, "subscribers", "backlog of queue group billing: 1 queued")
	awaitStderr(t, first, "subscribers", "error of queue group billing at ")

	// Events that a worker holds count for the age of the backlog.
	worker := joinBilling(t, conn)
	var held []*nats.Msg
	for range 2 {
		m, err := worker.NextMsg(floetest.Patience)
		if err != nil {
			t.Fatal(err)
		}
		held = append(held, m)
	}
	awaitOutput(t, first, "group list", `^orders +billing +1 +2 +[1-9]`)
	_, scraped := floetest.Get(first, "/metrics")
	for _, series := range []string{"floe_group_workers", "floe_group_queued"} {
		if !strings.Contains(scraped, series+`{group="billing",topic="orders"} 1`) {
			t.Errorf("%s is not 1", series)
		}
	}
	if strings.Contains(scraped, "floe_subscriber_queued") {
		t.Error("the group has the metrics of a subscriber")
	}

	for _, m := range held {
		if err := m.Term(); err != nil {
			t.Fatal(err)
		}
	}
	awaitOutput(t, first, "failed list", `^orders +group/billing +n1 +1 +refused\norders +group/billing +n2 +1 `)
	awaitOutput(t, first, "failed discard orders group/billing --diff", `1 failed event: group "billing" of topic "orders" on node n2`)
	awaitOutput(t, first, "status", `^  queue group "billing" of topic "orders": events that its workers failed on are set aside in .* on node n2`)
	awaitStderr(t, first, "topics --wide", "failed events are set aside for orders; see floe failed list")
	if out, errs := floe(0, "", "failed", "replay", "orders", "billing"); out != "replayed 0 events\n" || !strings.Contains(errs, "write group/billing") {
		t.Errorf("replay with the bare name: %q, %q", out, errs)
	}
	if _, errs := floe(0, "", "failed", "replay", "orders", "other"); errs != "" {
		t.Errorf("replay with another name: %q", errs)
	}
	floe(0, "", "policy", "set", "orders", "--durable")
	if out, errs := floe(0, "", "failed", "replay", "orders", "group/billing"); out != "replayed 2 events\n" || errs != "" {
		t.Errorf("replay: %q, %q", out, errs)
	}
	for range 2 {
		m, err := worker.NextMsg(floetest.Patience)
		if err == nil {
			err = m.Ack()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	awaitOutput(t, first, "group list", `^orders +billing +1 +0 +-$`)

	// An event that waits for its repeat holds up no other.
	floe(0, "", "pub", "orders", "three")
	m, err := worker.NextMsg(floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.NakWithDelay(time.Hour); err != nil {
		t.Fatal(err)
	}
	awaitOutput(t, first, "trace topic orders", `1 worker: would be delivered; 1 not acknowledged yet; another event is being repeated`)

	floe(0, "", "group", "remove", "orders", "billing")
	awaitOutput(t, first, "status", `discarded 1 queued event for queue group "billing" of topic "orders" at \S+: the queue group was removed \[discarded\]$`)
	if log := node.Err.String(); strings.Contains(log, "receiver=") || !strings.Contains(log, "queue group takes events again") {
		t.Errorf("the log does not name the queue group as one:\n%s", log)
	}
}

func TestCopyInStandbySendsNothingToAGroup(t *testing.T) {
	_, original := clitest.StartNode(t)
	clitest.Runner(t, original, t.TempDir())(0, withGroup, "apply", "-")
	file := filepath.Join(t.TempDir(), "backup")
	clitest.MustRun(t, original, "backup", file)

	address, conn := startWithNATS(t)
	clitest.MustRun(t, address, "restore", "--standby", file)
	worker := joinBilling(t, conn)
	clitest.MustRun(t, address, "pub", "orders", "one")
	awaitOutput(t, address, "group list", `^orders +billing +1 +1 +[1-9]`)
	if n, _, err := worker.Pending(); n != 0 || err != nil {
		t.Fatalf("in standby, the worker got %d events: %v", n, err)
	}
	clitest.MustRun(t, address, "routes", "standby", "off")
	if m, err := worker.NextMsg(floetest.Patience); err != nil || string(m.Data) != "one" {
		t.Errorf("after the standby: %v, %v", m, err)
	}
}
