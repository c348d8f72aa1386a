package native

import (
	"context"
	"math"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func (c *groupCluster) setPrefetch(n int) {
	c.group.do(c.t, fsm.SetGroup{Topic: "orders", Name: "billing", Prefetch: n})
}

func (c *groupCluster) wantReceived(events int) {
	c.t.Helper()
	virtual.Wait()
	c.with(func() {
		if len(c.received) != events {
			c.t.Errorf("%d events have arrived, want %d", len(c.received), events)
		}
	})
}

func TestPrefetchLetsLateWorkersShareSlowJobs(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.setPrefetch(1)
		c.publish(0, "e", 200)
		c.work(at, "orders", acksAfter(10*time.Second))
		time.Sleep(time.Second)
		c.wantReceived(1)
		for range 19 {
			c.work(at, "orders", acksAfter(10*time.Second))
		}
		time.Sleep(time.Second)
		c.wantReceived(20) // without waiting for an answer
		time.Sleep(100 * time.Second)
		c.want(200, 0, 0)
	})
}

func TestPrefetchStaysWithinTheWindowAndAChangeAppliesFromTheNextAnswer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.setPrefetch(3)
		c.work(0, "orders", frozen)
		c.work(0, "orders", acksAfter(10*time.Second))
		c.publish(0, "e", 2*groupWindow)
		time.Sleep(time.Second)
		c.wantReceived(6)
		c.setPrefetch(groupWindow)
		time.Sleep(10 * time.Second)
		c.wantReceived(groupWindow + 1)
	})
}

func TestPlacesOfABrokenWorkerGoToTheOthers(t *testing.T) {
	for name, broken := range map[string]handler{"refusing": answers("-NAK"), "hung": frozen} {
		t.Run(name, func(t *testing.T) {
			onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
				c.setPrefetch(1)
				c.work(at, "orders", broken)
				for range 4 {
					c.work(0, "orders", acksAfter(400*time.Millisecond))
				}
				time.Sleep(time.Second)
				c.publish(0, "e", 200)
				time.Sleep(21 * time.Second)
				c.with(func() {
					if len(c.acked) < 199 || len(c.setAside) > 0 {
						t.Errorf("%d acknowledged, %d set aside", len(c.acked), len(c.setAside))
					}
				})
			})
		})
	}
}

func TestPrefetchIgnoresTheMembersAndEventsOfAStalledNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, 0)
		c.setPrefetch(1)
		for range 3 {
			c.work(1, "orders", frozen)
		}
		c.work(0, "orders", acksAfter(time.Second))
		c.publish(0, "warm", 1) // it opens the stream for answers
		time.Sleep(2 * time.Second)
		c.publish(0, "e", 100)
		time.Sleep(time.Second / 2)
		c.nodes[0].stalls.set(true)
		time.Sleep(10 * time.Second)
		c.with(func() {
			if held := len(c.received) - len(c.acked); len(c.acked) < 10 || held != 3+1 {
				t.Errorf("%d acknowledged, and %d at workers", len(c.acked), held)
			}
		})
	})
}

func TestRepeatsAndNewEventsDoNotStarveEachOther(t *testing.T) {
	for _, workers := range []int{1, 4} {
		virtual.Test(t, func(t *testing.T) {
			c := startGroupCluster(t, 1, 0)
			c.setPrefetch(1)
			w := c.work(0, "orders", answers("-NAK 10s"))
			c.publish(0, "old", 20*workers)
			time.Sleep(time.Second)
			w.kill()
			c.publish(0, "new", 10*workers)
			time.Sleep(10 * time.Second)
			for range workers {
				c.work(0, "orders", acksAfter(time.Second))
				time.Sleep(time.Millisecond) // or else the order of goroutines decides which worker gets a free place
			}
			time.Sleep(10*time.Second + time.Second/2)
			c.wantCounts(10*workers, 0)
			c.with(func() {
				repeats := 0
				for _, payload := range numbers(20*workers, "old%d") {
					if c.acked[payload] {
						repeats++
					}
				}
				if repeats < 4*workers || repeats > 6*workers {
					t.Errorf("%d workers have handled %d repeats, want about half of their %d events", workers, repeats, len(c.acked))
				}
			})
			time.Sleep(20 * time.Second)
			c.wantCounts(30*workers, 0)
		})
	}
}

func TestRepeatsHaveTheirOwnPlaces(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.setPrefetch(1)
		c.work(at, "orders", frozen)
		c.publish(0, "long", 1)
		time.Sleep(time.Second)
		c.work(at, "orders", refusesBad("-NAK", 0))
		c.publish(0, "bad", 3) // after two failures, the repeats go behind the long job
		time.Sleep(time.Second)
		c.want(0, 0, 2)
		c.publish(0, "e", 20)
		time.Sleep(time.Second)
		c.want(20, 0, 2)
	})
}

func TestWorkerThatLeavesItsGroupFreesItsPlaces(t *testing.T) {
	for name, leave := range map[string]func(*Client){
		"unsubscribes":    func(c *Client) { c.Unsubscribe("0", 0); c.Flush() },
		"is sent away":    (*Client).UnsubscribeAll,
		"loses its grant": func(c *Client) { c.Limit(granted("w", "other")) },
	} {
		t.Run(name, func(t *testing.T) {
			onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
				c.setPrefetch(1)
				refusing := c.work(at, "orders", answers("-NAK 2s"))
				c.publish(0, "repeated", 2)
				time.Sleep(time.Second)
				refusing.kill()
				old := c.work(at, "orders", acksAfter(20*time.Second))
				c.publish(0, "e", 10)
				time.Sleep(2 * time.Second)
				c.want(0, 0, 1) // it holds a new event and a repeat

				leave(old.client)
				c.work(at, "orders", acksAfter(100*time.Millisecond))
				time.Sleep(2 * time.Second)
				c.want(10, 0, 2)
				time.Sleep(2 * time.Minute)
				c.want(12, 0, 2)

				c.publish(0, "later", 5) // the old worker's answers have freed no place again
				c.wantReceived(13)
			})
		})
	}
}

func TestWorkerThatStaysInItsGroupKeepsItsPlace(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.setPrefetch(1)
		w := c.work(0, "orders", refusesBad("+TERM "+detailDraining, time.Hour))
		c.publish(0, "bad", 1)
		c.publish(0, "e", 5)
		time.Sleep(time.Second)
		w.client.Limit(granted("w", "|orders"))
		time.Sleep(time.Second)
		c.wantReceived(2)
		c.want(0, 1, 0)
	})
}

func TestWorkerThatLeavesFreesNoPlaceOfAnotherOnItsConnection(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.setPrefetch(1)
		both := connect(t, c.nodes[0].Native, "orders billing", "orders billing")
		c.publish(0, "e", 5)
		both.receive(2)
		both.Unsubscribe("0", 0)
		both.Flush()
		time.Sleep(time.Second)
		if more := both.Take(nil, math.MaxUint64); len(more) > 0 {
			t.Errorf("the remaining worker got %d more events beside its own", len(more))
		}
	})
}

func TestUnsubscribedWorkerAwaitsMoreThanRepliesUntilItsJobIsDone(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		var w *testWorker
		w = c.work(0, "orders", func(ctx context.Context, payload string, progress func()) string {
			w.client.Unsubscribe("0", 0) // here, because only one goroutine may issue a client's commands
			w.client.Flush()
			return acksAfter(3*time.Second)(ctx, payload, progress)
		})
		c.publish(0, "job", 1)

		time.Sleep(time.Second)
		if w.client.AwaitsOnlyReplies() {
			t.Error("the job that it holds does not count")
		}

		time.Sleep(5 * time.Second)
		if !w.client.AwaitsOnlyReplies() {
			t.Error("the finished job still counts")
		}
	})
}
