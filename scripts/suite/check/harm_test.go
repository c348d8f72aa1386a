package check_test

import (
	"fmt"
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// statusRun returns a run that ends at 100 s with floe status --check, which fails if there are problems.
func statusRun(other check.Verdict, problems ...string) check.StatusRun {
	const end = int64(100 * time.Second)
	return check.StatusRun{Verdicts: []check.Verdict{other}, QuietFrom: 1, Ops: []history.Op{{Func: check.HealthOp,
		Outcome: history.OK, Start: end, End: end, Out: &history.Value{Problems: problems, Refused: problems != nil}}}}
}

func TestStatusMustNameHarmAtItsLevelAndTime(t *testing.T) {
	named := []string{`the link from topic "orders" is down`}
	problem, warning := history.Value{Problems: named}, history.Value{Warnings: named}
	for name, c := range map[string]struct {
		harm   check.Harm
		at     time.Duration
		status history.Value
		want   check.Result
	}{
		"problem":             {check.Harm{}, 20, problem, check.Kept},
		"only a warning":      {check.Harm{}, 20, warning, check.Broken},
		"before the harm":     {check.Harm{}, 5, problem, check.Broken},
		"another name":        {check.Harm{}, 20, history.Value{Problems: []string{"orders-2 is down"}}, check.Broken},
		"absence":             {check.Harm{Warning: true}, 20, warning, check.Kept},
		"absence as problem":  {check.Harm{Warning: true}, 20, problem, check.Broken},
		"loss still reported": {check.Harm{Permanent: true}, 100, problem, check.Kept},
		"loss forgotten":      {check.Harm{Permanent: true}, 20, problem, check.Broken},
	} {
		c.harm.Names, c.harm.Span = []string{"reader", "orders"}, secondsSpan(10, 50)
		run := statusRun(check.Verdict{Harms: []check.Harm{c.harm}})
		run.Notes = []history.Event{{Func: check.StatusNote, Time: int64(c.at * time.Second), Value: &c.status}}
		if v := check.SilentHarm(run); v.Result != c.want {
			t.Errorf("%s: want %s, got %s", name, c.want, v)
		}
	}
}

func TestStatusCheckMustFailWithAProblem(t *testing.T) {
	run := statusRun(check.Verdict{}, "node n2 is down")
	wantBroken(t, check.SilentHarm(run), false)
	run.Ops[0].Out.Refused = false
	wantBroken(t, check.SilentHarm(run), true)
}

func TestStatusCheckMustPassOnceAllIsWell(t *testing.T) {
	const down, dropped = "node n2 is down", "3 queued events were dropped"
	const stream = "the NATS and HTTP subscribers of node n2 %s events that were published on node n1 while the " +
		"connection between the two was broken"
	var well check.Verdict
	for name, c := range map[string]struct {
		run  check.StatusRun
		want check.Result
	}{
		"quiet":             {statusRun(well), check.Kept},
		"problem":           {statusRun(well, down), check.Broken},
		"within its period": {statusRun(well, dropped), check.NotTested},
		"broken stream":     {statusRun(well, fmt.Sprintf(stream, "may have missed")), check.NotTested},
		"relay's drops":     {statusRun(well, "RMR messages were dropped in the last ten minutes because a:1 could not be reached"), check.NotTested},
		"beside such a one": {statusRun(well, dropped, down), check.Broken},
		"after its period":  {statusRun(well, "3 publishes were refused"), check.Broken},
		"after a violation": {statusRun(check.Verdict{Result: check.Broken}, down), check.NotTested},
		"after a loss":      {statusRun(check.Verdict{Harms: []check.Harm{{Permanent: true}}}, down), check.NotTested},
		"after a delay":     {statusRun(check.Verdict{Harms: []check.Harm{{}}}, down), check.Broken},
	} {
		if v := check.FalseAlarms(c.run); v.Result != c.want {
			t.Errorf("%s: want %s, got %s", name, c.want, v)
		}
	}
}
