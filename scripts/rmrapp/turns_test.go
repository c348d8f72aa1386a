package rmrapp

import (
	"strings"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
)

// The library dies of these two tables even though the first connection was closed before the second was opened.
func TestSplitTablesThatArriveDuringAPauseCrashTheApp(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, m := started(t, Config{}), newManager(t)
		a.Pause(true)
		for i := range 2 {
			nc := m.dial(a.ControlAddress())
			m.push(nc, "", "newrt|start|t\n")
			for range 10 {
				m.push(nc, "", strings.Repeat("mse|1000|-1|"+strings.Repeat("x", 50)+":1\n", 60))
			}
			m.push(nc, "", "newrt|end|600\n")
			if i == 0 {
				_ = nc.Close()
			}
			virtual.Wait()
		}
		a.Pause(false)
		virtual.Wait()
		last, _ := a.Last()
		if !strings.Contains(kinds(a), "crash") || !strings.Contains(last.Answer, "expected 600 got 1140") {
			t.Errorf("last answer %q, crashed: %v", last.Answer, strings.Contains(kinds(a), "crash"))
		}
	})
}
