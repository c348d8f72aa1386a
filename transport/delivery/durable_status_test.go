package delivery

import (
	"testing"
	"time"

	"floe/fsm"
)

func TestRetryAdviceNamesThePoliciesThatMustChange(t *testing.T) {
	long := fsm.Policy{Pattern: ">", Durable: true, Keep: time.Hour, Retry: time.Minute}
	short := fsm.Policy{Pattern: "*", Durable: true, Retry: advisedRetry}
	unset := fsm.Policy{Pattern: "a", Durable: true}
	other := fsm.Policy{Pattern: "b", Durable: true, Retry: time.Minute}
	for want, policies := range map[string][]fsm.Policy{
		"; to shorten that: floe policy set '>' --durable --keep 1h --retry 5s": {unset, short, long},
		": floe policy set a --durable --retry 5s":                              {unset, other},
		"": {unset, short},
	} {
		v := new(fsm.View)
		v.Policies = policies
		if got := retryAdvice(v, "a"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPolicyCommandKeepsThePatternOneArgument(t *testing.T) {
	for pattern, want := range map[string]string{
		"R&D.>": "floe policy set 'R&D.>' --durable --max-age DURATION",
		"-a.*":  "floe policy set --durable --max-age DURATION -- '-a.*'",
	} {
		if got := policyCommand(fsm.Policy{Pattern: pattern, Durable: true}, "--max-age", "DURATION"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
