package plan

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/http/api"
)

// maxLinkWarnings limits the warnings about links, and the questions to other clusters.
const maxLinkWarnings = 10

// mayHaveDurableEvents reports whether a topic was durable before the change, or its backlog still is.
func (t Transition) mayHaveDurableEvents(topic *topics.Topic) bool {
	return t.Before.PolicyOf(topic.Name).Durable || t.Outlasting != nil && t.Outlasting()[topic.ID]
}

// weakens reports whether the new policy may discard a queued durable event of a topic that the old one kept. If durability
// ends, the old Keep and Retry still apply to those events. Neither discards the events of a queue group.
func (t Transition) weakens(topic *topics.Topic, old, next fsm.Policy) bool {
	expiresSooner := next.MaxAge > 0 && (old.MaxAge == 0 || next.MaxAge < old.MaxAge)
	if expiresSooner || !next.Durable {
		return expiresSooner
	}

	isUUID := func(s topics.Subscription) bool { return s.Identity.IsUUID() }
	isNamed := func(s topics.Subscription) bool { return s.Group == "" && !isUUID(s) }
	hasUUID := slices.ContainsFunc(topic.Subscriptions, isUUID)
	hasNamed := slices.ContainsFunc(topic.Subscriptions, isNamed) || hasRemoteLink(topic)

	endsRetry := old.Retry > 0 && next.Retry == 0
	shortensGrace := t.After.GraceOf(topic.Name) < t.Before.GraceOf(topic.Name)
	return hasNamed && (endsRetry || shortensKeep(old, next)) || hasUUID && (endsRetry || shortensGrace)
}

// shortensKeep reports whether a durable policy keeps links and named subscribers for less time than the old one.
func shortensKeep(old, next fsm.Policy) bool {
	return next.Keep > 0 && (old.Unlimited() || next.Keep < old.Keep)
}

// atRisk counts the queued events of the topics whose policy weakens.
func (t Transition) atRisk(ctx context.Context) (all []api.Discarded) {
	var weakened []backlogs
	for _, topic := range Matching(t.After.Graph, t.changedPatterns()) {
		if !hasQueues(topic) || t.Before.Graph.ID(topic.Name) != topic.ID {
			continue
		}
		old, next := t.Before.PolicyOf(topic.Name), t.After.PolicyOf(topic.Name)
		if t.weakens(topic, old, next) && t.mayHaveDurableEvents(topic) {
			weakened = append(weakened, backlogs{topic, allReceivers})
		}
	}
	for _, d := range t.countEach(ctx, weakened) {
		if d != nil {
			all = append(all, *d)
		}
	}
	return all
}

func hasQueues(t *topics.Topic) bool { return len(t.Subscriptions) > 0 || hasRemoteLink(t) }

func hasRemoteLink(t *topics.Topic) bool {
	return slices.ContainsFunc(t.Links, func(l topics.Link) bool { return l.Remote != nil })
}

func riskWarning(d api.Discarded) string {
	return "the weaker policy may discard " + d.Backlog()
}

// policyWarnings names the settings that a replaced or removed policy gives up, which its author may just have left out.
func (t Transition) policyWarnings() (all []string) {
	before := byPattern(t.Before.Policies)
	for _, is := range t.After.Policies {
		was := before[is.Pattern]
		if shortensKeep(was, is) {
			all = append(all, fmt.Sprintf("this shortens --keep from %s to %s for %s; a subscriber that is absent for longer is "+
				"removed", was.KeepText(), is.KeepText(), is.Pattern))
		}
		if is.Unlimited() && is.Grace() < was.Grace() {
			all = append(all, fmt.Sprintf("this ends --keep %s for %s; a subscriber whose identity is a UUID, or whose certificate "+
				"has expired, is now removed after %s", was.KeepText(), is.Pattern, fsm.DurationText(is.Grace())))
		}
		if is.Retry == 0 && was.Retry > 0 {
			all = append(all, "this ends --retry for "+is.Pattern+"; an event now fails at an Ice subscriber's first exception, "+
				"and is repeated without end if a queue group's workers keep failing on it")
		}
	}

	for _, pattern := range t.endedReceipts() {
		all = append(all, "this ends --receipts for "+pattern+"; a publisher that waits for a receipt, as js.Publish does, "+
			"now gets an error although its event may be stored")
	}
	return all
}

// EndsReceipts reports whether floe stops answering the NATS requests to some topics.
func (t Transition) EndsReceipts() bool {
	return len(t.endedReceipts()) > 0 || len(t.unanswered(t.Cleared())) > 0
}

// endedReceipts returns the patterns whose durable policies had receipts, and that no longer have any.
func (t Transition) endedReceipts() (patterns []string) {
	after := byPattern(t.After.Policies)
	for _, was := range t.Before.Policies {
		if was.Receipts && !answersRequests(after[was.Pattern]) {
			patterns = append(patterns, was.Pattern)
		}
	}
	return patterns
}

// EndsDurability reports whether a link of After leads from a durable topic to one that is known not to be durable.
// Its target is remote if that is set, and otherwise the local topic to.
func (t Transition) EndsDurability(from, to string, remote *topics.Remote) bool {
	switch {
	case !t.After.PolicyOf(from).Durable:
		return false
	case remote == nil:
		return !t.After.PolicyOf(to).Durable
	}
	return t.Ordinary != nil && t.Ordinary(*remote)
}

// sourcedLink is a link with the name of its source.
type sourcedLink struct {
	from string
	topics.Link
}

// linkWarnings names the first few links that now end durability.
func (t Transition) linkWarnings() (all []string) {
	if !slices.ContainsFunc(t.After.Policies, func(p fsm.Policy) bool { return p.Durable }) {
		return nil
	}
	links := append(t.newDurableLinks(), t.linksOfSetTopics()...)
	slices.SortFunc(links, func(a, b sourcedLink) int {
		return cmp.Or(strings.Compare(a.from, b.from), cmp.Compare(a.Serial, b.Serial))
	})
	questions := 0
	for _, l := range slices.Compact(links) {
		if l.Remote != nil {
			questions++
			if questions > maxLinkWarnings {
				continue
			}
		}
		if to, _ := LinkName(t.After, l.Link); t.EndsDurability(l.from, to, l.Remote) {
			all = append(all, api.Link{From: l.from, To: to}.DurabilityWarning())
		}
		if len(all) == maxLinkWarnings {
			break
		}
	}
	return all
}

// newDurableLinks returns the visible links that the change adds to durable topics.
func (t Transition) newDurableLinks() (all []sourcedLink) {
	for _, name := range t.changedTopics(t.After) {
		_, is := t.After.Graph.Difference(t.Before.Graph, name)
		if is == nil || len(is.Links) == 0 || !t.After.PolicyOf(name).Durable {
			continue
		}
		for _, l := range t.After.VisibleLinks(t.Viewer, is) {
			if t.Before.Graph.FindLink(name, t.After.Graph.TargetIdentity(l)) == nil {
				all = append(all, sourcedLink{name, l})
			}
		}
	}
	return all
}

// linksOfSetTopics returns visible local links of the topics whose durability the change sets: those that leave a durable
// topic, and those that lead to an ordinary one.
func (t Transition) linksOfSetTopics() (all []sourcedLink) {
	patterns := t.changedPatterns()
	if t.Pattern != "" && !slices.Contains(patterns, t.Pattern) {
		patterns = append(patterns, t.Pattern)
	}
	for _, topic := range Matching(t.After.Graph, patterns) {
		if len(topic.Links)+len(topic.From) == 0 || !t.Viewer.Allows(access.See, topic.Name) {
			continue
		}
		durable := t.After.PolicyOf(topic.Name).Durable
		named := t.Pattern != "" && subject.Matches(t.Pattern, subject.Append(nil, topic.Name))
		switch {
		case !named && durable == t.Before.PolicyOf(topic.Name).Durable:
		case durable:
			all = append(all, t.localLinksFrom(topic)...)
		default:
			all = append(all, t.localLinksTo(topic)...)
		}
	}
	return all
}

func (t Transition) localLinksFrom(from *topics.Topic) (all []sourcedLink) {
	for _, l := range t.After.VisibleLinks(t.Viewer, from) {
		if l.Remote == nil {
			all = append(all, sourcedLink{from.Name, l})
		}
	}
	return all
}

func (t Transition) localLinksTo(to *topics.Topic) (all []sourcedLink) {
	g := t.After.Graph
	target := g.Identity(to)
	for _, id := range to.From {
		from, _ := g.Name(id)
		if l := g.FindLink(from, target); l != nil && t.Viewer.Allows(access.See, from) {
			all = append(all, sourcedLink{from, *l})
		}
	}
	return all
}
