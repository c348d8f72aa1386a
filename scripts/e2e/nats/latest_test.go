package nats

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

func TestValuesSurviveRestartsAndReachLateSubscribersOfEachKind(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, withNATS)
	first := c.Nodes[0]
	first.Must("create", "state")
	first.Must("policy", "set", "state", "--latest")
	for _, text := range []string{"go", "stop"} {
		peers.Publish(t, harness.Service(first), peers.CPP, "state", "--op", "say", "--text", text, "--count", "1")
	}

	for _, n := range c.Nodes {
		n.Stop()
		c.Restart()
	}
	for _, n := range c.Nodes {
		n.Stop()
	}
	c.Restart()

	for i, mode := range []string{"twoway", "oneway", "batch"} {
		n := c.Nodes[i]
		if got := peers.Subscribe(t, harness.Service(n), peers.CPP, "state", "--mode", mode).WaitEvents(1); got[0].Text != "stop" {
			t.Errorf("a %s subscriber got %+v", mode, got)
		}
		if m := connectNATS(t, n).sub("state").next(); m.Header.Get("Floe-Operation") != "say" {
			t.Errorf("a NATS subscriber got %v %q", m.Header, m.Data)
		}
	}
	first.Must("status", "--check")

	for _, n := range c.Nodes {
		n.Kill()
	}
	first.Start("--join", c.Peers())
	first.WaitStatus("that withholds its values", func(s api.Status) bool { return strings.Contains(fmt.Sprint(s.Problems), "withheld") })
	if o := first.Floe("sub", "state", "--current", "--timeout", "2s"); o.Exit == 0 {
		t.Errorf("a lone node gives out its values: %v", o)
	}
	c.Restart()
	if m := connectNATS(t, first).sub("state").next(); !strings.Contains(string(m.Data), "stop") {
		t.Errorf("after a crash of all nodes, a NATS subscriber got %q", m.Data)
	}
	if o := first.Floe("status", "--check"); o.Exit == 0 || !strings.Contains(o.Stdout, "no node has outlived a crash") {
		t.Errorf("the status does not report the crash: %v", o)
	}
}

func TestLinkRefillsATargetThatGainsThePolicyOrHasLostItsValues(t *testing.T) {
	t.Parallel()
	near, far := floetest.StartNode(t, "near", withNATS), floetest.StartNode(t, "far", withNATS)
	near.Must("create", "state")
	near.Must("policy", "set", "state", "--latest")
	far.Must("create", "state")
	near.Must("clusters", "add", "far", far.Peer())
	near.Must("link", "state", "far/state")

	early, publisher := connectNATS(t, far).sub("state"), connectNATS(t, near)
	publisher.pub("state", "go")
	early.expect("go")

	far.Must("policy", "set", "state", "--latest")
	wantValue := func(want string) {
		t.Helper()
		floetest.Eventually(t, 20*time.Second, func() error {
			if _, metrics := floetest.Get(far.HTTP(), "/metrics"); !slices.Contains(strings.Split(metrics, "\n"), "floe_latest_values 1") {
				return fmt.Errorf("the far site holds no value")
			}
			return nil
		})
		connectNATS(t, far).sub("state").expect(want)
	}
	wantValue("go")

	far.Kill()
	if err := os.RemoveAll(filepath.Join(far.Dir, "values")); err != nil {
		t.Fatal(err)
	}
	far.Start()
	far.WaitReady()
	wantValue("go")

	// The repeats after a restart of either site leave the far site's own value alone.
	connectNATS(t, far).pub("state", "stop")
	for _, n := range []*floetest.Node{far, near} {
		n.Stop()
		n.Start()
		n.WaitReady()
	}
	late := connectNATS(t, far).sub("state")
	connectNATS(t, near).pub("state", "last", "floe.key=other")
	late.expect("stop", "last")
}

// The former value is on the disk, and the linked site has a newer one.
func TestLinkedSiteDoesNotGoBackWhenItsSourceLosesAnUnsavedValue(t *testing.T) {
	t.Parallel()
	near, far := floetest.StartNode(t, "near", withNATS), floetest.StartNode(t, "far", withNATS)
	for _, n := range []*floetest.Node{near, far} {
		n.Must("create", "state")
		n.Must("policy", "set", "state", "--latest")
	}
	near.Must("clusters", "add", "far", far.Peer())
	near.Must("link", "state", "far/state")
	subscriber := connectNATS(t, far).sub("state")
	near.Must("pub", "state", "old")
	subscriber.expect("old")

	near.Stop()
	files, saved := filepath.Join(near.Dir, "values"), filepath.Join(t.TempDir(), "values")
	if err := os.CopyFS(saved, os.DirFS(files)); err != nil {
		t.Fatal(err)
	}
	near.Start()
	near.WaitReady()
	near.Must("pub", "state", "new")
	subscriber.expect("new")

	near.Kill()
	if err := errors.Join(os.RemoveAll(files), os.CopyFS(files, os.DirFS(saved))); err != nil {
		t.Fatal(err)
	}
	near.Start()
	near.WaitReady()
	connectNATS(t, near).sub("state").expect("old")
	near.Must("pub", "state", "last", "--context", "floe.key=other")
	subscriber.expect("last")
	connectNATS(t, far).sub("state").expect("new", "last")
}

// awaitText reads a subscription up to a message with that text.
func awaitText(s natsSub, text string) {
	for string(s.next().Data) != text {
	}
}

func TestLinkBacklogFromBeforeThePolicyDoesNotOutlastANewerValue(t *testing.T) {
	t.Parallel()
	near, far := harness.StartThreeNodes(t, withNATS), floetest.StartNode(t, "far", withNATS)
	leader, follower := near.WaitLeader(), near.Followers()[0]
	far.Must("create", "state")
	far.Must("policy", "set", "state", "--latest")
	leader.Must("create", "state")
	leader.Must("clusters", "add", "far", far.Peer())
	leader.Must("link", "state", "far/state")

	far.Stop()
	publisher := connectNATS(t, follower)
	publisher.pub("state", "go")
	publisher.Close()
	follower.Stop()

	leader.Must("policy", "set", "state", "--latest")
	connectNATS(t, leader).pub("state", "stop")
	far.Start()
	far.WaitReady()
	subscriber := connectNATS(t, far).sub("state")
	subscriber.expect("stop")

	near.Restart()
	awaitText(subscriber, "go")
	subscriber.expect("stop")
}

func TestSubscriberThatChangesNodesGetsTheValueThatItHasMissed(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t, withNATS)
	lost, other := c.Followers()[0], c.Followers()[1]
	other.Must("create", "state")
	other.Must("policy", "set", "state", "--latest")
	waitNATSMesh(t, c.Nodes)

	subscriber, publisher := connectNATS(t, lost).sub("state"), connectNATS(t, other)
	publisher.pub("state", "go")
	subscriber.expect("go")

	lost.Signal(syscall.SIGSTOP)
	publisher.pub("state", "stop")
	lost.Kill()
	subscriber.expect("stop")
}
