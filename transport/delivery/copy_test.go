package delivery

import (
	"fmt"
	"strings"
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
		if p := run.Problems(); len(p) > 0 {
			t.Errorf("an unused copy has problems: %q", p)
		}
		want := run.publish(0, 10)
		time.Sleep(2 * time.Second)
		if waiting, _ := run.Backlog(); waiting != 10 {
			t.Errorf("%d events wait, want 10", waiting)
		}
		if p := fmt.Sprint(run.Problems()); !strings.Contains(p, "10 events are not delivered") {
			t.Errorf("problems: %s", p)
		}
		g.Commit(fsm.SetStandby{})
		run.expect(t, "s", want)
	})
}
