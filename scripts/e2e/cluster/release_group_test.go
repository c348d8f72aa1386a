package cluster

import (
	"errors"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// A cluster of v0.14.0 stays at version 9 until its first queue group, and only its own nodes raise the version for that.
func TestGroupIsRefusedAtAnUpgradedNodeUntilOneLeads(t *testing.T) {
	t.Parallel()
	c := startClusterOf(t, buildRelease(t, "v0.14.0"))
	old := c.Nodes[0]
	old.Must("policy", "set", "orders", "--durable")
	old.Must("create", "orders")
	upgraded := c.Add("n4", "--non-voter") // it cannot win an election by chance
	upgraded.WaitReady()

	err := upgraded.Client(floetest.Patience).AddGroup(t.Context(), "orders", "billing")
	if refusal := (*api.Error)(nil); !errors.As(err, &refusal) || refusal.Kind != api.Version {
		t.Errorf("got %v, want the error %s", err, api.Version)
	}
	awaitVersion(fsm.Version9, c.Nodes...)

	restartOn(c, c.Nodes[1], thisBuild)
	makeLeader(c, c.Nodes[1])
	awaitVersion(fsm.Version11, c.Nodes...)
	upgraded.Must("group", "add", "orders", "billing", "--prefetch", "1")
	upgraded.Must("policy", "set", "orders", "--durable", "--receipts")
	c.WaitSame()
	if list := old.Must("group", "list", "--json"); !strings.Contains(list, `"prefetch": 1`) {
		t.Errorf("the old release lacks the group's prefetch:\n%s", list)
	}
}
