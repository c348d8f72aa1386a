package fsm_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"floe/fsm"
	"floe/topics/subject"
)

func TestPolicyOfFindsEachMatchingPolicyAmongMany(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.StringMatching(`([a!*]\.){0,3}([a!*>]|a1)`)
		patterns := rapid.SliceOfNDistinct(pattern, 50, 80, rapid.ID).Draw(t, "patterns")
		topic := rapid.StringMatching(`([a!]\.){0,3}([a!*.]|a1)`).Draw(t, "topic")
		slices.Sort(patterns)
		for _, durable := range patterns {
			var v fsm.View
			for _, p := range patterns {
				v.Policies = append(v.Policies, fsm.Policy{Pattern: p, Durable: p == durable})
			}
			if got := v.PolicyOf(topic).Durable; got != subject.Matches(durable, subject.Append(nil, topic)) {
				t.Fatalf("%s makes %q durable: %t", durable, topic, got)
			}
		}
	})
}
