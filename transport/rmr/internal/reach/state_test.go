package reach

import (
	"testing"
	"time"
)

func TestStateSumsUpTheLatestProbes(t *testing.T) {
	type summary struct{ settled, failing, silent, dead bool }
	for _, c := range []struct {
		probes []Outcome // minRecovery apart
		want   summary
	}{
		{[]Outcome{Refused}, summary{}},
		{[]Outcome{Accepted, Accepted}, summary{settled: true}},
		{[]Outcome{Refused, Accepted, Refused}, summary{settled: true}},
		{[]Outcome{Refused, Refused}, summary{settled: true, failing: true, dead: true}},
		{[]Outcome{Refused, Silent}, summary{settled: true, failing: true, dead: true}},
		{[]Outcome{Silent, Silent, Accepted}, summary{settled: true, dead: true}},
		// A long outage does not lengthen the recovery time.
		{[]Outcome{Refused, Refused, Refused, Refused, Accepted, Accepted}, summary{settled: true}},
	} {
		var s State
		now := time.Now()
		for _, outcome := range c.probes {
			s.record(outcome, now)
			now = now.Add(minRecovery)
		}
		if got := (summary{s.Settled(), s.Failing(), s.Silent(), s.Dead()}); got != c.want {
			t.Errorf("after %q: %+v, want %+v", c.probes, got, c.want)
		}
	}
}
