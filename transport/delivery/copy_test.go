package delivery

import (
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func TestRestoredCopyDeliversOnlyAfterItsStandby(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := retryForeverGroup("s")
		run := startRun(t, g, syncedConfig(t))
		g.BecomeCopy(t)
		want := run.publish(0, 10)
		time.Sleep(2 * time.Second)
		if waiting, _ := run.Backlog(); waiting != 10 {
			t.Errorf("%d events wait, want 10", waiting)
		}
		g.Commit(fsm.SetStandby{})
		run.expect(t, "s", want)
	})
}
