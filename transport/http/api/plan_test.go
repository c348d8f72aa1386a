package api_test

import (
	"testing"

	"floe/transport/http/api"
)

func TestPlanNeedsConsentForGainsAndDurableEvents(t *testing.T) {
	losing := func(d *api.Discarded) api.Plan { return api.Plan{Losses: []api.Loss{{Discarded: d}}} }
	for name, c := range map[string]struct {
		plan api.Plan
		want bool
	}{
		"nothing":         {},
		"a subscriber":    {plan: losing(nil)},
		"ordinary events": {plan: losing(&api.Discarded{Events: 1})},
		"durable events":  {plan: losing(&api.Discarded{Events: 1, Durable: true}), want: true},
		"events at risk":  {plan: api.Plan{AtRisk: []api.Discarded{{Events: 1}}}, want: true},
		"a gain":          {plan: api.Plan{Gains: []api.Gain{{Who: "*"}}}, want: true},
	} {
		if got := c.plan.NeedsConsent(); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
