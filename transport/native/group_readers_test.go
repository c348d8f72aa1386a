package native

import (
	"math"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// read connects a client of the role read to the group "billing".
func (c *groupCluster) read(node int, pattern string) *testClient {
	reader := connect(c.t, c.nodes[node].Native)
	reader.SetReadOnly(true)
	reader.subscribe("0", pattern+" billing")
	reader.Settle()
	return reader
}

func (c *testClient) countMessages() (count int) {
	virtual.Wait()
	for _, d := range c.Take(nil, math.MaxUint64) {
		for m := new(Msg); d.Next(m); {
			count++
		}
	}
	return count
}

func (c *groupCluster) wantWorkers(want int) {
	c.t.Helper()
	virtual.Wait()
	for i, n := range c.nodes {
		if got := n.Workers("orders", "billing"); got != want {
			c.t.Errorf("node %d counts %d workers, want %d", i, got, want)
		}
	}
}

func TestReaderLeavesTheBacklogToAWorker(t *testing.T) {
	for _, pattern := range []string{"orders", ">"} {
		t.Run(pattern, func(t *testing.T) {
			onEitherNode(t, time.Second, func(t *testing.T, c *groupCluster, at int) {
				reader := c.read(at, pattern)
				c.publish(0, "e", 20)
				time.Sleep(10 * time.Minute)
				c.wantWorkers(0)
				if got := c.findings(0); !strings.Contains(got, "has no worker") {
					t.Errorf("findings: %s", got)
				}

				c.work(at, pattern, acksAfter(time.Millisecond))
				time.Sleep(time.Second)
				c.want(20, 0, 0)
				c.wantWorkers(1)
				if got := reader.countMessages(); got != 0 {
					t.Errorf("the reader got %d events", got)
				}
			})
		})
	}
}

func TestReadersAddNoPlacesToAPrefetch(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.group.do(t, fsm.SetGroup{Topic: "orders", Name: "billing", Prefetch: 1})
		c.read(at, "orders")
		c.read(at, ">")
		c.work(at, "orders", frozen)
		c.publish(0, "e", 20)
		time.Sleep(time.Second)
		c.with(func() {
			if len(c.received) != 1 {
				t.Errorf("the worker holds %d events, want 1", len(c.received))
			}
		})
	})
}

func TestReaderSharesThePlainMessagesOfItsGroup(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		reader, other := c.read(at, ">"), connect(t, c.nodes[0].Native, "plain billing")
		connect(t, c.nodes[0].Native).send("plain", numbers(100, "%d")...)
		time.Sleep(time.Second)
		if a, b := reader.countMessages(), other.countMessages(); a != 50 || b != 50 {
			t.Errorf("the reader got %d messages and the other member %d, want 50 each", a, b)
		}
	})
}

func TestMemberIsAWorkerOnlyWhileItsRoleAllowsThat(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		w := c.work(at, "orders", acksAfter(0))
		w.client.SetReadOnly(true)
		c.wantWorkers(0)
		c.publish(0, "e", 20)
		time.Sleep(10 * time.Minute)
		c.want(0, 0, 0)

		w.client.SetReadOnly(false)
		time.Sleep(10 * time.Millisecond)
		c.want(20, 0, 0)
		c.wantWorkers(1)
	})
}

func TestReaderThatLeavesHidesNoWorker(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.read(at, "orders").Close()
		c.wantWorkers(0)
		c.work(at, "orders", acksAfter(0))
		c.wantWorkers(1)
	})
}

// A node that has not learned of the readers yet sends events to their node.
func TestEventThatIsSentToAReadersNodeReturns(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, time.Second)
		reader := c.read(1, ">")
		for _, s := range c.nodes[0].subjects.Match(nil, []byte("orders")) {
			s.readers.Store(0)
		}
		c.publish(0, "e", 20)
		time.Sleep(time.Minute)
		if got := reader.countMessages(); got != 0 {
			t.Errorf("the reader got %d events", got)
		}

		c.work(0, "orders", acksAfter(100*time.Millisecond))
		time.Sleep(10 * time.Second)
		c.want(20, 0, 0)
	})
}
