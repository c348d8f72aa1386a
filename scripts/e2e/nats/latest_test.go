package nats

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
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
