package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/topics/subject"
)

// LatestPeriod records since when all topics that match a pattern have had [Policy.Latest] with one [Policy.Key], without
// interruption. It belongs to no single policy, so that a topic keeps its values while one policy replaces another. It needs [Version13].
type LatestPeriod struct {
	Pattern string `codec:"p"`
	// Since is a logical index.
	Since uint64 `codec:"s"`
	Key   string `codec:"y,omitempty"`
}

// maxLatestPeriods limits the periods that are narrower than any policy. Beyond it, those end, and so do their values.
const maxLatestPeriods = 4 * maxPolicies

// LatestSince returns the logical index since which a topic has had [Policy.Latest] with its present key, or 0 if it does not
// have it. A value is valid only under the result with which it was published, so an absent node brings no cleared one back.
func (v *View) LatestSince(topic string) (since uint64) {
	if len(v.LatestPeriods) == 0 {
		return 0
	}

	name := subject.Append(make([]byte, 0, 128), topic)
	for _, p := range v.LatestPeriods {
		if (since == 0 || p.Since < since) && subject.Matches(p.Pattern, name) {
			since = p.Since
		}
	}
	return since
}

// followLatestPolicies brings the periods up to date after a whole command, so the order of a batch does not matter. It refuses
// a state in which a topic could be durable and have latest values, or have two keys.
func (d *draft) followLatestPolicies(before *View) error {
	if sameList(d.Policies, before.Policies) {
		return nil
	}

	latest := d.latestPolicies()
	if err := checkOverlaps(latest, d.Policies, before.Policies); err != nil {
		return err
	}
	d.LatestPeriods = continuedPeriods(before.LatestPeriods, latest, d.at)
	return nil
}

func (v *View) latestPolicies() []Policy {
	return filter(v.Policies, func(p *Policy) bool { return p.Latest })
}

// checkOverlaps checks the pairs in which at least one policy is not among the former ones.
func checkOverlaps(latest, all, former []Policy) error {
	if len(latest) == 0 {
		return nil
	}

	known := make(map[Policy]bool, len(former))
	for _, p := range former {
		known[p] = true
	}
	for _, other := range filter(all, func(p *Policy) bool { return p.Durable || p.Key != "" }) {
		isKnown := known[other]
		for _, p := range latest {
			if other.Latest && other.Key == p.Key || isKnown && known[p] {
				continue
			}
			if both, overlap := subject.Intersect(p.Pattern, other.Pattern); overlap {
				return &Refusal{Kind: ErrPolicy, Name: both, Detail: describeOverlap(p, other)}
			}
		}
	}
	return nil
}

func describeOverlap(latest, other Policy) string {
	if other.Durable {
		return fmt.Sprintf("a topic cannot have both --latest (policy %s) and --durable (policy %s); use patterns that do not overlap",
			latest.Pattern, other.Pattern)
	}
	return fmt.Sprintf("the policies %s and %s differ in --key; give both the same, or use patterns that do not overlap", latest, other)
}

// continuedPeriods returns a period for each policy, and the parts of the former periods that the policies still cover with the same key.
func continuedPeriods(former []LatestPeriod, policies []Policy, now uint64) []LatestPeriod {
	next := make(map[string]LatestPeriod, len(policies))
	for _, p := range policies {
		next[p.Pattern] = LatestPeriod{Pattern: p.Pattern, Since: now, Key: p.Key}
	}

	var withoutPolicy []LatestPeriod
	for _, period := range former {
		if same, found := next[period.Pattern]; !found {
			withoutPolicy = append(withoutPolicy, period)
		} else if same.Key == period.Key {
			next[period.Pattern] = period
		}
	}

	for _, period := range withoutPolicy {
		for _, p := range policies {
			part, overlap := subject.Intersect(period.Pattern, p.Pattern)
			isOlder := overlap && p.Key == period.Key && period.Since < next[p.Pattern].Since
			if known := next[part].Since; isOlder && (known != 0 || len(next) < maxLatestPeriods) {
				next[part] = LatestPeriod{Pattern: part, Since: min(period.Since, cmp.Or(known, period.Since)), Key: p.Key}
			}
		}
	}

	return slices.SortedFunc(maps.Values(next), func(a, b LatestPeriod) int { return strings.Compare(a.Pattern, b.Pattern) })
}

// checkLatestPeriods validates the periods of a snapshot.
func checkLatestPeriods(periods []LatestPeriod) error {
	for i, p := range periods {
		if !subject.ValidPattern(p.Pattern) || p.Since == 0 {
			return fmt.Errorf("%w: period %d of the latest values is invalid", ErrSnapshot, i+1)
		}
	}
	return nil
}
