package plan

import (
	"slices"
	"strconv"

	"floe/fsm"
	"floe/topics/access"
	"floe/topics/brief"
)

// Cleared returns the sorted names of the visible topics that lose their latest values, with the policy or with the topic.
func (t Transition) Cleared() (names []string) {
	if len(t.Before.LatestPeriods) == 0 {
		return nil
	}

	for name := range t.Destroyed() {
		if t.Before.LatestSince(name) != 0 {
			names = append(names, name)
		}
	}
	for _, topic := range Matching(t.Before.Graph, t.endedPeriods()) {
		if t.After.LatestSince(topic.Name) != t.Before.LatestSince(topic.Name) {
			names = append(names, topic.Name)
		}
	}

	names = slices.DeleteFunc(names, func(name string) bool { return !t.Viewer.Allows(access.See, name) })
	slices.Sort(names)
	return slices.Compact(names)
}

// endedPeriods returns the patterns of the periods that After lacks. Other periods may still cover their topics.
func (t Transition) endedPeriods() (patterns []string) {
	continued := make(map[fsm.LatestPeriod]bool, len(t.After.LatestPeriods))
	for _, period := range t.After.LatestPeriods {
		continued[period] = true
	}

	for _, period := range t.Before.LatestPeriods {
		if !continued[period] {
			patterns = append(patterns, period.Pattern)
		}
	}
	return patterns
}

// unanswered returns those of the cleared topics that stay, and on which floe no longer answers NATS requests.
func (t Transition) unanswered(cleared []string) []string {
	return slices.DeleteFunc(slices.Clone(cleared), func(name string) bool {
		return t.After.Graph.Topic(name) == nil || answersRequests(t.After.PolicyOf(name))
	})
}

// answersRequests reports whether floe answers a NATS request with a receipt.
func answersRequests(p fsm.Policy) bool { return p.Receipts || p.Latest }

// gainingWithoutKey returns the visible topics with subscribers or links that begin to hold values, and take no key from a parameter.
func (t Transition) gainingWithoutKey() (names []string) {
	if slices.Equal(t.Before.LatestPeriods, t.After.LatestPeriods) {
		return nil
	}

	for topic := range t.Before.Graph.WithReceivers() {
		was, is := t.Before.PolicyOf(topic.Name), t.After.PolicyOf(topic.Name)
		gains := is.Latest && is.Key == "" && (!was.Latest || was.Key != "")
		if gains && t.After.Graph.ID(topic.Name) != 0 && t.Viewer.Allows(access.See, topic.Name) {
			names = append(names, topic.Name)
		}
	}
	slices.Sort(names)
	return names
}

// latestWarnings describes what the change does to latest values. cleared is the result of [Transition.Cleared].
func (t Transition) latestWarnings(cleared []string) (all []string) {
	if len(cleared) > 0 {
		all = append(all, "this clears "+ValuesOf(cleared)+"; a slow subscriber or a link that is down never gets them, and no undo brings them back")
	}
	if names := t.unanswered(cleared); len(names) > 0 {
		all = append(all, "this ends --latest for "+quotedList(names)+"; a publisher that waits for a receipt, as a NATS request "+
			"does, now gets an error although its event may be delivered")
	}
	if names := t.gainingWithoutKey(); len(names) > 0 {
		all = append(all, "with --latest and no --key, "+quotedList(names)+" will hold one value for each operation and floe.key, and "+
			"subscribers may skip all others; if the publishers name their device in a parameter instead, add --key with its name")
	}
	return all
}

// ValuesOf names the latest values of topics in a sentence.
func ValuesOf(topics []string) string { return "the latest values of " + quotedList(topics) }

func quotedList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = strconv.Quote(name)
	}
	return brief.List(quoted, brief.Usual)
}
