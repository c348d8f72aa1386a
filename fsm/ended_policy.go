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
	// Later is the lowest serial of the subscriptions and links that were made since, or 0 if that is unknown. It needs
	// [Version8].
	Later uint64 `codec:"l,omitempty"`
}

// MayHaveDurableEvents reports whether a topic is durable, or was so less than its Keep before now, which is in Unix
// nanoseconds. Policies that ended below [Version7] do not count.
func (v *View) MayHaveDurableEvents(topic string, now int64) bool {
	return v.MayHaveDurableBacklog(topic, 0, now)
}

// MayHaveDurableBacklog is [View.MayHaveDurableEvents] for the subscription or link with that serial.
func (v *View) MayHaveDurableBacklog(topic string, serial uint64, now int64) bool {
	name := subject.Append(nil, topic)
	applies := func(e endedPolicy) bool {
		return now < e.Until && (e.Later == 0 || serial < e.Later) && subject.Matches(e.Pattern, name)
	}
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
	var later uint64
	if before.Version >= Version8 {
		later = after.Graph.Serial() + 1
	}
	for _, p := range before.Policies {
		if p.Durable && !durable[p.Pattern] {
			ended = addEnded(ended, endedPolicy{p.Pattern, now + int64(p.Keep), later})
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
	all[i].Later = added.Later
	return all
}
