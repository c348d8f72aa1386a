package stopgate_test

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/server/stopgate"
)

const leaveTimeout = 10 * time.Second

// stopByLeaving passes a node through a gate that leaves, stops it, and reports whether it has left.
func stopByLeaving(t *testing.T, n *clustertest.Node, wait time.Duration, refusal error) bool {
	requested := make(chan struct{})
	close(requested)
	stopgate.New(stopgate.Config{
		Node: n.Node, Log: hclog.NewNullLogger(), Limit: func() time.Duration { return wait },
		Leave: &stopgate.Leave{Check: func(context.Context) error { return refusal }, Timeout: leaveTimeout},
	}).Await(t.Context(), requested)
	defer n.Stop()
	return n.Identity().State == logstore.Left
}

// stay makes a node report that it is ready, and was not asked to stop.
func stay(n *clustertest.Node) {
	n.Handle("node.stop", func(context.Context, string, []byte) ([]byte, error) { return []byte(ready(0)), nil })
}

func TestNodesThatLeaveAtOnceKeepAWorkingLastNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := clustertest.New(t, 4)
		last := c.Follower()
		stay(last)
		var all sync.WaitGroup
		for _, n := range c.Nodes {
			all.Go(func() {
				if n != last && !stopByLeaving(t, n, time.Hour, nil) {
					t.Errorf("%s has not left", n.Name)
				}
			})
		}
		all.Wait()
		c.WaitVoters(1)
		c.WaitReady()
		start := time.Now()
		if stopByLeaving(t, last, 0, nil) || time.Since(start) >= leaveTimeout {
			t.Error("the last node tried to leave")
		}
	})
}

func TestNodeStaysAMemberIfItsCheckFails(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		if stopByLeaving(t, clustertest.New(t, 3).Follower(), 0, io.EOF) {
			t.Error("the node has left")
		}
	})
}

func TestNodeLeavesOnceAMissingVoterIsBack(t *testing.T) {
	for wait, away := range map[time.Duration]time.Duration{0: leaveTimeout / 3, time.Hour: 3 * leaveTimeout} {
		inVirtualTime(t, func(t *testing.T) {
			c := clustertest.New(t, 3)
			stay(c.Leader())
			missing := c.Follower()
			missing.Kill()
			n, left := c.Follower(), make(chan bool)
			go func() { left <- stopByLeaving(t, n, wait, nil) }()
			time.Sleep(away)
			missing.Restart()
			stay(missing)
			if !<-left {
				t.Errorf("with a wait of %v, the node has not left", wait)
			}
		})
	}
}
