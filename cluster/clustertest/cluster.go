// Package clustertest runs floe clusters inside a test. The nodes are real and use temporary directories. The network
// is in memory, and a test can cut and heal it for each direction, pair of nodes and [Layer]. Start reading at [New].
//
// The network has no sockets, so a cluster also runs in a testing/synctest bubble, where elections take no real time.
package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
)

// Patience is how long the Wait functions wait before they fail the test.
const Patience = 60 * time.Second

// Cluster is a cluster in this process.
type Cluster struct {
	T       testing.TB
	Network *Network
	// Nodes are in the order they were added; a stopped one keeps its place.
	Nodes []*Node
}

// Node is one node, running or not.
type Node struct {
	*cluster.Node
	// Name is the node's id, and Address its current or last address.
	Name, Address string
	// Advertise, if set, is advertised instead of Address; see SetName.
	Advertise string
	// Config is the configuration for the next start.
	Config cluster.Config

	c    *Cluster
	host *Host
	stop context.CancelFunc
	done chan struct{}
	err  error
	held atomic.Pointer[chan struct{}]
}

// New starts a cluster of size voters, named n1, n2 and so on, and waits until it is ready. It stops with the test.
func New(t testing.TB, size int, change ...func(*cluster.Config)) *Cluster {
	t.Helper()
	c := Empty(t)
	for range size {
		c.Add(change...)
		c.WaitReady()
	}
	c.WaitVoters(size)
	return c
}

// Empty returns a cluster without nodes.
func Empty(t testing.TB) *Cluster {
	c := &Cluster{T: t, Network: NewNetwork()}
	t.TempDir() // registers the directories' cleanup first, so that it runs after Stop
	t.Cleanup(c.Stop)
	return c
}

// Add starts another node, which joins through the running ones. Each change function edits its configuration first.
func (c *Cluster) Add(change ...func(*cluster.Config)) *Node {
	c.T.Helper()
	n := c.Plan(change...)
	n.Start()
	return n
}

// Plan creates a node without starting it.
func (c *Cluster) Plan(change ...func(*cluster.Config)) *Node {
	c.T.Helper()
	n := &Node{c: c, Name: fmt.Sprintf("n%d", len(c.Nodes)+1), Address: c.Network.NewAddress()}
	n.Config = cluster.Config{DataDir: c.T.TempDir(), ID: n.Name, Join: c.Addresses(), Program: "test"}
	for _, f := range change {
		f(&n.Config)
	}
	if n.Config.ID != "" {
		n.Name = n.Config.ID
	}
	c.Nodes = append(c.Nodes, n)
	return n
}

// Addresses returns the addresses of the nodes that run.
func (c *Cluster) Addresses() (out []string) {
	for _, n := range c.Nodes {
		if n.Running() {
			out = append(out, n.Address)
		}
	}
	return out
}

// Names returns the ids of all nodes.
func (c *Cluster) Names() (out []string) {
	for _, n := range c.Nodes {
		out = append(out, n.Name)
	}
	return out
}

// Running reports whether the node is running.
func (n *Node) Running() bool {
	if n.done == nil {
		return false
	}
	select {
	case <-n.done:
		return false
	default:
		return true
	}
}

// Start starts a stopped node at its Address, and fails the test if it cannot be opened.
func (n *Node) Start() {
	n.c.T.Helper()
	if err := n.TryStart(); err != nil {
		n.c.T.Fatalf("start %s: %v", n.Name, err)
	}
}

// TryStart is like Start, but returns the error.
func (n *Node) TryStart() error {
	n.host = n.c.Network.Host(n.Name, n.Address)
	n.Config.Network = n.host.Network()
	n.Config.Network.Address = cmp.Or(n.Advertise, n.Address)
	n.Config.Network.Raft = holdingLayer{n.Config.Network.Raft, &n.held}
	node, err := cluster.Open(n.Config)
	if err != nil {
		n.host.Close()
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	n.Node, n.stop, n.done = node, cancel, make(chan struct{})
	host, done := n.host, n.done
	go func() {
		defer close(done)
		n.err = node.Run(ctx)
		host.Close()
	}()
	return nil
}

// Stop stops the node gracefully and waits for it.
func (n *Node) Stop() {
	if n.done == nil {
		return
	}
	n.stop()
	<-n.done
}

// Kill disconnects the node and then stops it, so that it cannot notify the others. Unlike PowerOff, it loses no
// writes.
func (n *Node) Kill() {
	if n.host != nil {
		n.host.Close()
	}
	n.Stop()
}

// Kill kills several nodes at the same moment.
func Kill(nodes ...*Node) {
	hosts := map[*Network][]*Host{}
	for _, n := range nodes {
		hosts[n.host.network] = append(hosts[n.host.network], n.host)
	}
	for network, all := range hosts {
		network.closeHosts(all...)
	}
	for _, n := range nodes {
		n.Stop()
	}
}

// Err waits for the node's Run to return, and returns its error.
func (n *Node) Err() error {
	n.c.T.Helper()
	select {
	case <-n.done:
		return n.err
	case <-time.After(Patience):
		n.c.T.Fatalf("%s: still running", n.Name)
		return nil
	}
}

// Restart starts the node again at a new address, with a join list.
func (n *Node) Restart(join ...string) {
	n.c.T.Helper()
	n.Address = n.c.Network.NewAddress()
	n.Config.Join = join
	n.Start()
}

// Stop stops all nodes.
func (c *Cluster) Stop() {
	for _, n := range c.Nodes {
		if n.stop != nil {
			n.stop()
		}
	}
	for _, n := range c.Nodes {
		n.Stop()
	}
}

// Leader waits until a running node is the leader, and returns it.
func (c *Cluster) Leader() *Node {
	c.T.Helper()
	var leader *Node
	c.Wait("a leader", func() error {
		for _, leader = range slices.Backward(c.Nodes) {
			if leader.Running() && leader.IsLeader() {
				return nil
			}
		}
		return errors.New("no node leads")
	})
	return leader
}

// Follower waits for a running node that is ready and does not lead.
func (c *Cluster) Follower() *Node {
	c.T.Helper()
	leader := c.Leader()
	var follower *Node
	c.Wait("a follower", func() error {
		for _, follower = range c.Nodes {
			if follower.Running() && follower != leader && follower.Ready() == nil {
				return nil
			}
		}
		return fmt.Errorf("none is ready")
	})
	return follower
}

// WaitReady waits until all running nodes are ready.
func (c *Cluster) WaitReady() {
	c.T.Helper()
	c.Wait("all nodes ready", func() error {
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			if err := n.Ready(); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
		}
		return nil
	})
}

// WaitVoters waits until every running node sees count voters.
func (c *Cluster) WaitVoters(count int) {
	c.T.Helper()
	c.Wait(fmt.Sprintf("%d voters", count), func() error {
		for _, n := range c.Nodes {
			if n.Running() && n.View().Voters() != count {
				return fmt.Errorf("%s sees %d", n.Name, n.View().Voters())
			}
		}
		return nil
	})
}

// Wait polls until condition returns nil, and fails the test after Patience.
func (c *Cluster) Wait(what string, condition func() error) {
	c.T.Helper()
	for deadline := time.Now().Add(Patience); ; time.Sleep(5 * time.Millisecond) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.T.Fatalf("waited %v for %s: %v", Patience, what, err)
		}
	}
}
