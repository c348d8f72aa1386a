package fsm

import (
	"slices"

	"floe/topics/subject"
)

// endedPolicy records that a pattern has had a durable policy. A node of v0.14.0 or older discards the backlog of a removed
// receiver, and relies on this record to delay such removals. Newer nodes set the backlog aside, so a state of [Version12]
// has no such records.
type endedPolicy struct {
	Pattern string `codec:"p"`
	// Until is the Command.Time at which the policy ended, plus its Keep.
	Until int64 `codec:"u"`
	// Later is the lowest serial of the subscriptions and links that were made since, or 0 if that is unknown. It needs
	// [Version8].
	Later uint64 `codec:"l,omitempty"`
}

// MayHaveDurableEvents reports whether a topic is durable. Below [Version12], it is also true if the topic was so less than
// its Keep before now, which is in Unix nanoseconds.
func (v *View) MayHaveDurableEvents(topic string, now int64) bool {
	applies := func(e endedPolicy) bool { return now < e.Until && e.matches(topic) }
	return v.PolicyOf(topic).Durable || slices.ContainsFunc(v.ended, applies)
}

// EndedPolicyProtects reports whether the removal of a subscription or link could make an older node discard events that
// were acknowledged under a policy which has ended. It ignores Until, because the wall clock proves no running time. The
// protection ends with the upgrade to [Version12].
func (v *View) EndedPolicyProtects(topic string, serial uint64) bool {
	applies := func(e endedPolicy) bool { return (e.Later == 0 || serial < e.Later) && e.matches(topic) }
	return slices.ContainsFunc(v.ended, applies)
}

func (e endedPolicy) matches(topic string) bool {
	return subject.Matches(e.Pattern, subject.Append(nil, topic))
}

// endedAfter returns the ended policies after a command with the time now has changed before into after.
func endedAfter(before, after *View, now int64) []endedPolicy {
	if after.Version >= Version12 {
		return nil
	}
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
