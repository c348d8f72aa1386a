package native

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestInletReopensOnlyAStreamThatHasLastedWithoutBackoff(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t, "a"))
		var opened atomic.Int32
		n1 := net.start("n1")
		n2 := net.start("n2", func(c *Config) {
			open := c.Open
			c.Open = func(ctx context.Context, to string) (Stream, error) {
				opened.Add(1)
				return open(ctx, to)
			}
		})
		publisher, subscriber := connect(t, n1), connect(t, n2, "a")
		breakStream := func() {
			net.mu.Lock()
			for _, s := range net.open {
				s.Abort()
			}
			net.mu.Unlock()
			virtual.Wait()
		}

		time.Sleep(2 * maxBackoff)
		breakStream()
		publisher.send("a", "x")
		same(t, "events after the first break", subscriber.count(), "1")

		breakStream()
		same(t, "streams opened without backoff", opened.Load(), "2")
		time.Sleep(maxBackoff)
		same(t, "streams opened after the backoff", opened.Load(), "3")
	})
}
