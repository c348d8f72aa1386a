package http

import (
	"math"
	"time"

	"floe/fsm"
	"floe/transport/http/api"
)

// PolicyToAPI converts a replicated policy to its JSON form.
func PolicyToAPI(p fsm.Policy) api.Policy {
	return api.Policy{
		Pattern:       p.Pattern,
		Durable:       p.Durable,
		KeepSeconds:   p.Keep.Seconds(),
		MaxAgeSeconds: p.MaxAge.Seconds(),
		RetrySeconds:  p.Retry.Seconds(),
		Receipts:      p.Receipts,
		Latest:        p.Latest,
		Key:           p.Key,
	}
}

// PolicyFromAPI reverses [PolicyToAPI]. It does not check the policy.
func PolicyFromAPI(p api.Policy) fsm.Policy {
	return fsm.Policy{
		Pattern:  p.Pattern,
		Durable:  p.Durable,
		Keep:     policyDuration(p.KeepSeconds),
		MaxAge:   policyDuration(p.MaxAgeSeconds),
		Retry:    policyDuration(p.RetrySeconds),
		Receipts: p.Receipts,
		Latest:   p.Latest,
		Key:      p.Key,
	}
}

// policyDuration converts seconds. A number that is out of range stays so, instead of overflowing or becoming 0.
func policyDuration(seconds float64) time.Duration {
	if seconds == 0 {
		return 0
	}
	return time.Duration(min(max(1, math.Round(seconds*float64(time.Second))), 1<<62))
}
