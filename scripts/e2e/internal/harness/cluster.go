package harness

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// StartThreeNodes starts a cluster of three voters, and waits until each node's proxies list the endpoints of all
// three.
func StartThreeNodes(t testing.TB, flags ...string) *floetest.Cluster {
	t.Helper()
	c := floetest.NewCluster(t, 3, append([]string{"--bootstrap-expect", "3"}, flags...)...)
	Restart(t, c)
	return c
}

// Restart starts the nodes that are not running, and waits until every node knows the current addresses of all nodes.
func Restart(t testing.TB, c *floetest.Cluster) {
	t.Helper()
	c.Restart()
	c.WaitVoters(len(c.Nodes))
	for _, n := range c.Running() {
		n.WaitStatus("aware of all addresses", func(s api.Status) bool { return hasAllAddresses(s, c.Running()) })
	}
}

func hasAllAddresses(s api.Status, nodes []*floetest.Node) bool {
	for _, n := range nodes {
		i := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.ID == n.ID })
		if i < 0 || s.Members[i].Address != n.Peer() ||
			!strings.Contains(strings.Join(s.Members[i].Addresses["ice"], " "), " "+n.IP+" ") {
			return false
		}
	}
	return true
}

// List runs a floe command with --json and decodes the list that it prints.
func List[T any](n *floetest.Node, t testing.TB, command ...string) []T {
	t.Helper()
	var out []T
	if err := json.Unmarshal([]byte(n.Must(append(command, "--json")...)), &out); err != nil {
		t.Fatalf("%q: %v", command, err)
	}
	return out
}

// LocalList reads a list from the node's local replica over HTTP, which is cheaper than running a command.
func LocalList[T any](n *floetest.Node, path string) ([]T, error) {
	code, body := floetest.Get(n.HTTP(), path+"?stale=1")
	if code != 200 {
		return nil, errors.New(body)
	}
	var out []T
	err := json.Unmarshal([]byte(body), &out)
	return out, err
}

// StartWithNonVoter starts a cluster of one voter and one non-voter.
func StartWithNonVoter(t *testing.T) (voter, local *floetest.Node) {
	t.Helper()
	voter, local = floetest.StartNode(t, "n1"), floetest.NewNode(t, "local", "--non-voter")
	local.Start("--join", voter.Peer())
	local.WaitReady()
	return voter, local
}

// WaitSubscriberCount waits until every node's local replica has want subscribers, excluding links.
func WaitSubscriberCount(t *testing.T, nodes []*floetest.Node, want int) {
	t.Helper()
	for _, n := range nodes {
		floetest.Eventually(t, floetest.Patience, func() error {
			all, err := LocalList[api.Subscriber](n, "/v1/subscribers")
			got := len(slices.DeleteFunc(all, func(s api.Subscriber) bool { return s.Link }))
			if err == nil && got != want {
				err = fmt.Errorf("%s: %d subscribers, want %d", n.ID, got, want)
			}
			return err
		})
	}
}
