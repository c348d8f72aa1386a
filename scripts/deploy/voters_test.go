package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// httpNodes holds the HTTP addresses of all nodes of a cluster.
type httpNodes []string

func nodeStatus(t *testing.T, address string) (api.Status, error) {
	c := client.New(client.Config{Addresses: []string{address}, Timeout: 15 * time.Second})
	defer c.Close()
	return c.Status(t.Context())
}

// settled returns the first node's status, and an error unless the nodes are ready and are the voters of one cluster.
func (nodes httpNodes) settled(t *testing.T) (first api.Status, _ error) {
	for i, address := range nodes {
		s, err := nodeStatus(t, address)
		if err != nil {
			return first, err
		}
		if i == 0 {
			first = s
		}
		idle := func(m api.Member) bool { return !m.Voter || m.Role != "leader" && m.Role != "follower" }
		if s.ClusterID != first.ClusterID || len(s.Members) != len(nodes) || slices.ContainsFunc(s.Members, idle) {
			return first, fmt.Errorf("%s sees %v in cluster %q, want %d voters in %q; problems: %q",
				address, floetest.Roles(s), s.ClusterID, len(nodes), first.ClusterID, s.Problems)
		}
		if code, body := floetest.Get(address, "/readyz"); code != 200 {
			return first, fmt.Errorf("%s is not ready: %s", address, body)
		}
	}
	return first, nil
}

// await waits until the nodes are settled, and returns the first node's status.
func (nodes httpNodes) await(t *testing.T) (s api.Status) {
	t.Helper()
	eventually(t, func() (err error) {
		s, err = nodes.settled(t)
		return err
	})
	return s
}

// awaitUnreachable waits until the node at address cannot reach the node id, and has a leader other than that node.
func awaitUnreachable(t *testing.T, address, id string) {
	t.Helper()
	eventually(t, func() error {
		s, err := nodeStatus(t, address)
		if roles := floetest.Roles(s); err == nil && (roles[id] != "unreachable" || s.Leader == "" || s.Leader == id) {
			return fmt.Errorf("%s sees %v, want %s unreachable and another leader", address, roles, id)
		}
		return err
	})
}

func wantText(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Fatalf("%s lacks %q:\n%s", what, want, got)
	}
}
