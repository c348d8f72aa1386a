package floetest

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/transport/http/api"
)

// Cluster is a set of nodes that form one cluster.
type Cluster struct {
	Nodes []*Node

	t testing.TB
}

// NewCluster creates the nodes n1, n2, ... without starting them.
func NewCluster(t testing.TB, size int, flags ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	for i := range size {
		c.Nodes = append(c.Nodes, NewNode(t, fmt.Sprintf("n%d", i+1), flags...))
	}
	return c
}

// StartCluster starts a cluster of voters and waits until all are ready. The first node bootstraps it, and the others
// join.
func StartCluster(t testing.TB, size int, flags ...string) *Cluster {
	t.Helper()
	c := NewCluster(t, size, flags...)
	first := c.Nodes[0]
	first.Start()
	for _, n := range c.Nodes[1:] {
		n.Start("--join", first.Peer())
	}
	c.WaitVoters(size)
	return c
}

// Add starts a new node that joins the cluster, and does not wait for it.
func (c *Cluster) Add(id string, flags ...string) *Node {
	c.t.Helper()
	n := NewNode(c.t, id, flags...)
	n.Start("--join", c.PeersWithout(n))
	c.Nodes = append(c.Nodes, n)
	return n
}

// Peers returns a --join list of all nodes.
func (c *Cluster) Peers() string { return c.PeersWithout(nil) }

// PeersWithout returns a --join list of all nodes except the given one.
func (c *Cluster) PeersWithout(one *Node) string {
	var all []string
	for _, n := range c.Nodes {
		if n != one {
			all = append(all, n.Peer())
		}
	}
	return strings.Join(all, ",")
}

// Running returns the nodes whose process is running.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.Running() })
}

// WaitVoters waits until every running node is ready and reports the given number of voters.
func (c *Cluster) WaitVoters(voters int) {
	c.t.Helper()
	for _, n := range c.Running() {
		n.WaitReady()
		n.WaitStatus(fmt.Sprintf("in a cluster of %d voters", voters), func(s api.Status) bool { return Voters(s) == voters })
	}
}

// WaitLeader waits until all running nodes agree on a running leader, and returns it. It ignores nodes that left or
// were removed.
func (c *Cluster) WaitLeader() *Node {
	c.t.Helper()
	var leader *Node
	Eventually(c.t, Patience, func() error {
		leaders := map[string]string{}
		for _, n := range c.Running() {
			s, err := n.Status()
			if err != nil {
				return err
			}
			if s.Role != "left" && s.Role != "removed" {
				leaders[n.ID] = s.Leader
			}
		}
		var err error
		leader, err = c.agreed(leaders)
		return err
	})
	return leader
}

func (c *Cluster) agreed(leaders map[string]string) (*Node, error) {
	for _, n := range c.Running() {
		same := len(leaders) > 0
		for _, l := range leaders {
			same = same && l == n.ID
		}
		if same {
			return n, nil
		}
	}
	return nil, fmt.Errorf("no agreed leader: %v", leaders)
}

// Followers returns the running nodes other than the leader, including nodes that left or were removed.
func (c *Cluster) Followers() []*Node {
	c.t.Helper()
	leader := c.WaitLeader()
	return slices.DeleteFunc(c.Running(), func(n *Node) bool { return n == leader })
}

// Kill kills all nodes at once.
func (c *Cluster) Kill() {
	for _, n := range c.Running() {
		n.p.signal(syscall.SIGKILL)
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
}

// Restart starts every node that is not running, with all nodes in --join, and waits until all are ready.
func (c *Cluster) Restart() {
	c.t.Helper()
	for _, n := range c.Nodes {
		if !n.Running() {
			n.Start("--join", c.Peers())
		}
	}
	for _, n := range c.Nodes {
		n.WaitReady()
	}
}

// WaitSame waits until all running nodes have the same applied index and the same state digest.
func (c *Cluster) WaitSame() {
	c.t.Helper()
	Eventually(c.t, Patience, func() error {
		seen := map[uint64]string{}
		for _, n := range c.Running() {
			s, err := n.Status()
			if err != nil {
				return err
			}
			if d, ok := seen[s.AppliedIndex]; ok && d != s.Digest {
				return fmt.Errorf("digests differ at %d", s.AppliedIndex)
			}
			seen[s.AppliedIndex] = s.Digest
		}
		if len(seen) != 1 {
			return fmt.Errorf("at different indexes: %v", seen)
		}
		return nil
	})
}

// Since returns the time since the node's last start.
func (n *Node) Since() time.Duration { return time.Since(n.begun) }
