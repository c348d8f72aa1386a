package delivery

import (
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestWithheldSubscriptionGetsItsEventsOnlyAfterItIsReleased(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup("s", "free")
		run, serial := startRun(t, g, syncedConfig(t)), g.View().Graph.Topic("a").Subscriptions[0].Serial
		run.Withhold(map[uint64]bool{serial: true})
		want := run.publish(0, 10)
		run.Hold(nil) // the two are independent
		time.Sleep(2 * time.Second)
		if c := run.Progress(); c[serial].Queued != 10 || c[serial+1].Delivered != 10 {
			t.Errorf("the receivers have %+v", c)
		}
		run.Withhold(nil)
		run.expect(t, "s", want)
	})
}

func TestWithheldSubscriptionGetsNoEventWhenItIsRemoved(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup("s")
		run, serial := startRun(t, g, syncedConfig(t)), g.View().Graph.Topic("a").Subscriptions[0].Serial
		run.Withhold(map[uint64]bool{serial: true})
		run.publish(0, 10)
		time.Sleep(2 * time.Second)

		g.unsubscribe("a", "s")
		run.Withhold(nil) // before the hub's own sweep
		time.Sleep(2 * time.Second)
		if delivered := run.Total().Delivered; delivered > 0 {
			t.Errorf("%d events were delivered", delivered)
		}
	})
}

func TestQueueGroupIsPausedButDoesNotWaitForOlderEvents(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		group := run.useGroup()
		run.g.subscribe("a", "s")
		run.acknowledged("a", 0, 3)
		subscriber := run.subscriber()
		run.Hold(map[uint64]bool{group.serial: true, subscriber.serial: true})

		if c := run.Progress(); len(c) != 1 || c[subscriber.serial].Queued != 3 {
			t.Errorf("the progress is %+v, want only that of the subscriber", c)
		}
		if got := subscriber.Take(nil, 3, 1<<20); len(got) > 0 {
			t.Errorf("the held subscriber took %d events", len(got))
		}

		resume := run.Pause()
		if got := group.Take(nil, 3, 1<<20); len(got) > 0 {
			t.Errorf("the paused group took %d events", len(got))
		}
		resume()
		run.expect("a/g", 0, 3)
	})
}
