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
