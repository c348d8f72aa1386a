// Package absence runs a test in virtual time, once for each way in which a node can be away from its cluster.
package absence

import (
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/cluster/presence"
	"floe/scripts/floetest/memnet"
)

// Node is a node that can be away. Virtual time cannot stop goroutines, so in a pause only the node's I/O stands still,
// and its watch finds no leader.
type Node struct {
	Watch *presence.Watch

	fail  func(left time.Duration) error
	until atomic.Int64 // the end of the absence, in Unix nanoseconds
}

// Each runs test for a cut, a pause and a downed link.
func Each(t *testing.T, test func(*testing.T, *Node)) {
	for name, fail := range map[string]func(time.Duration) error{
		"cut":         func(left time.Duration) error { return timeOut(min(left, time.Second)) },
		"pause":       timeOut,
		"downed link": func(time.Duration) error { return syscall.EHOSTUNREACH },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := &Node{fail: fail}
			n.Watch = presence.New(func() bool { return n.left() <= 0 })
			go n.Watch.Run(t.Context())
			test(t, n)
		})
	}
}

func timeOut(after time.Duration) error {
	time.Sleep(after)
	return os.ErrDeadlineExceeded
}

func (n *Node) left() time.Duration { return time.Until(time.Unix(0, n.until.Load())) }

// Leave begins an absence that lasts for d.
func (n *Node) Leave(d time.Duration) { n.until.Store(time.Now().Add(d).UnixNano()) }

// IO returns the outcome of a network operation of the node, which is nil unless the node is away. It may block.
func (n *Node) IO() error {
	if left := n.left(); left > 0 {
		return n.fail(left)
	}
	return nil
}
