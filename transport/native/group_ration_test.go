package native

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

// largeJob is the prefix of a payload. Three such events exceed the 1 MiB that a group gets while memory is short.
var largeJob = strings.Repeat("x", 400_000)

// withCrowdedMemory runs a test on one node, whose memory is filled by another receiver's event in flight until free is called.
func withCrowdedMemory(t *testing.T, test func(t *testing.T, c *groupCluster, free func())) {
	virtual.Test(t, func(t *testing.T) {
		const memory = 16 << 20
		c := startGroupClusterWithMemory(t, 1, 0, memory)
		budget := c.nodes[0].queues

		var mu sync.Mutex
		q := budget.NewQueue(delivery.Limits{}, delivery.Owner{Lock: &mu, Changed: func() {}})
		mu.Lock()
		q.Offer(&delivery.Event{Tail: make([]byte, memory/32*29)}, budget.Now())
		q.Take(nil, 1, 0)
		mu.Unlock()
		virtual.Wait()

		test(t, c, func() {
			mu.Lock()
			defer mu.Unlock()
			q.Done(1)
		})
	})
}

func TestGroupThatHasDeferredItsRationIsReportedAndGoesOnOnceMemoryIsFree(t *testing.T) {
	withCrowdedMemory(t, func(t *testing.T, c *groupCluster, free func()) {
		c.work(0, "orders", func(_ context.Context, payload string, _ func()) string {
			if strings.HasPrefix(payload, largeJob) {
				return "-NAK 10m"
			}
			return "+ACK"
		})
		c.publish(0, largeJob, 3)
		c.publish(0, "next", 5)
		time.Sleep(time.Minute)
		c.want(0, 0, 0)
		got := c.findings(0)
		if !strings.Contains(got, "--prefetch") || !strings.Contains(got, "--queue-memory") || strings.Contains(got, "--retry") {
			t.Errorf("the findings are %s", got)
		}

		free()
		time.Sleep(2 * time.Second)
		c.want(5, 0, 0)
		if got := c.findings(0); got != "[]" {
			t.Errorf("with free memory, the findings are %s", got)
		}
	})
}

func TestFailedEventsCountTowardsTheRation(t *testing.T) {
	withCrowdedMemory(t, func(t *testing.T, c *groupCluster, _ func()) {
		c.work(0, "orders", answers("-NAK"))
		c.publish(0, largeJob, 6)
		time.Sleep(3 * time.Second)
		c.wantReceived(3)
	})
}

func TestBusyPoolGrowsOnceMemoryIsFreeAndIsNotReported(t *testing.T) {
	withCrowdedMemory(t, func(t *testing.T, c *groupCluster, free func()) {
		for range 6 {
			c.work(0, "orders", acksAfter(20*time.Second))
		}
		c.publish(0, largeJob, 6)
		time.Sleep(5 * time.Second)
		c.wantReceived(3)
		if got := c.findings(0); got != "[]" {
			t.Errorf("the findings are %s", got)
		}

		free()
		time.Sleep(2 * time.Second)
		c.wantReceived(6)
	})
}
