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

// StartThreeNodes starts a cluster of three voters and waits until each names the endpoints of all in its proxies.
func StartThreeNodes(t testing.TB, flags ...string) *floetest.Cluster {
	t.Helper()
	c := floetest.NewCluster(t, 3, append([]string{"--bootstrap-expect", "3"}, flags...)...)
	Restart(t, c)
	return c
}

// Restart starts all nodes of a cluster that don't run, and waits until every node knows where all of them are.
func Restart(t testing.TB, c *floetest.Cluster) {
	t.Helper()
	c.Restart()
	c.WaitVoters(len(c.Nodes))
	for _, n := range c.Running() {
		n.WaitStatus("knows all addresses", func(s api.Status) bool { return knowsAll(s, c.Running()) })
	}
}

func knowsAll(s api.Status, nodes []*floetest.Node) bool {
	for _, n := range nodes {
		i := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.ID == n.ID })
		if i < 0 || s.Members[i].Address != n.Peer() || !strings.Contains(strings.Join(s.Members[i].Addresses["ice"], " "), " "+n.IP+" ") {
			return false
		}
	}
	return true
}

// List reads a list that the command prints as JSON.
func List[T any](n *floetest.Node, t testing.TB, command ...string) []T {
	t.Helper()
	var out []T
	if err := json.Unmarshal([]byte(n.Must(append(command, "--json")...)), &out); err != nil {
		t.Fatalf("%q: %v", command, err)
	}
	return out
}

// LocalList reads a list of the node's own copy from its HTTP API, which starts no program.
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

// WaitSubscriberCount waits until every node's own copy has so many subscribers.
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
