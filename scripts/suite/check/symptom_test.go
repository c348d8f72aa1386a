package check_test

import (
	"testing"

	"floe/scripts/suite/check"
)

func TestGuaranteeAboutFaultsIsKeptOnlyUnderOneThatWasObserved(t *testing.T) {
	for _, c := range []struct {
		check        check.ID
		kind         string
		symptom      check.Symptom
		before, want check.Result
	}{
		{check.Durability, "kill", check.Seen, check.Kept, check.Kept},
		{check.Durability, "partition", check.Seen, check.Kept, check.Kept},
		{check.Durability, check.Observed, "", check.Kept, check.Kept},
		{check.Durability, "kill", check.Unconfirmable, check.Kept, check.NotTested},
		{check.Durability, "clock", check.Seen, check.Kept, check.NotTested},
		{check.Durability, "clock", check.Seen, check.Broken, check.Broken},
		{check.WithoutQuorum, "pause", check.Seen, check.Kept, check.Kept},
		{check.WithoutQuorum, "delay", check.Seen, check.Kept, check.NotTested},
		{check.BacklogAtRest, "pause", check.Seen, check.Kept, check.NotTested},
		{check.DurableNoLoss, "power", check.Absent, check.Kept, check.NotTested},
		{check.EqualReplicas, "kill", check.Absent, check.Kept, check.Kept},
	} {
		f := faultAt(c.kind, "n1", 1, 2)
		f.Symptom = c.symptom
		v := check.RequireFaults(check.Verdict{Check: c.check, Result: c.before}, []check.Fault{f, f})
		if v.Result != c.want || len(v.Under) > 1 {
			t.Errorf("%+v: %s under %v", c, v.Result, v.Under)
		}
	}
}
