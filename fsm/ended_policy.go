package fsm

import (
	"slices"

	"floe/topics/subject"
)

// endedPolicy records that a pattern has had a durable policy. A node that is down may still hold acknowledged events of
// its topics, and only the replicated state can tell that to a node that has started since.
type endedPolicy struct {
	Pattern string `codec:"p"`
	// Until is the Command.Time at which the policy ended, plus its Keep.
	Until int64 `codec:"u"`
}

// MayHaveDurableEvents reports whether a topic is durable, or was so less than its Keep before now, which is in Unix
// nanoseconds. Policies that ended below [Version7] do not count.
func (v *View) MayHaveDurableEvents(topic string, now int64) bool {
	name := subject.Append(nil, topic)
	applies := func(e endedPolicy) bool { return now < e.Until && subject.Matches(e.Pattern, name) }
	return v.PolicyOf(topic).Durable || slices.ContainsFunc(v.ended, applies)
}

// endedAfter returns the ended policies after a command with the time now has changed before into after.
func endedAfter(before, after *View, now int64) []endedPolicy {
	if before.Version < Version7 || slices.Equal(before.Policies, after.Policies) {
		return before.ended
	}
	durable := map[string]bool{}
	for _, p := range after.Policies {
		durable[p.Pattern] = p.Durable
	}
	ended := filter(before.ended, func(e *endedPolicy) bool { return now < e.Until })
	for _, p := range before.Policies {
		if p.Durable && !durable[p.Pattern] {
			ended = addEnded(ended, endedPolicy{p.Pattern, now + int64(p.Keep)})
		}
	}
	if len(ended) <= maxPolicies {
		return ended
	}
	all := endedPolicy{Pattern: ">"} // too many to list, so every topic is in doubt
	for _, e := range ended {
		all.Until = max(all.Until, e.Until)
	}
	return []endedPolicy{all}
}

// addEnded adds a record, or extends the one that has its pattern. It modifies all.
func addEnded(all []endedPolicy, added endedPolicy) []endedPolicy {
	i := slices.IndexFunc(all, func(e endedPolicy) bool { return e.Pattern == added.Pattern })
	if i < 0 {
		return append(all, added)
	}
	all[i].Until = max(all[i].Until, added.Until)
	return all
}
