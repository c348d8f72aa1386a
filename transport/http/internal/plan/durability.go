package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/http/api"
)

// maxLinkWarnings limits the warnings about links, and the questions to other clusters.
const maxLinkWarnings = 10

func (t Transition) changesPolicies() bool { return !slices.Equal(t.Before.Policies, t.After.Policies) }

// weakens reports whether the new policy may discard a queued durable event that the old one kept. If durability ends,
// the old Keep and Retry still apply to those events.
func weakens(old, next fsm.Policy) bool {
	expiresSooner := next.MaxAge > 0 && (old.MaxAge == 0 || next.MaxAge < old.MaxAge)
	endsRetry := old.Retry > 0 && next.Retry == 0
	givesUpSooner := next.Durable && (next.Keep < old.Keep || endsRetry)
	return old.Durable && (expiresSooner || givesUpSooner)
}

// atRisk counts the queued events of the topics whose policy weakens.
func (t Transition) atRisk(ctx context.Context) (all []api.Discarded) {
	if !t.changesPolicies() {
		return nil
	}
	var weakened []backlogs
	for topic := range t.After.Graph.WithReceivers() {
		existed := t.Before.Graph.ID(topic.Name) == topic.ID
		if existed && weakens(t.Before.PolicyOf(topic.Name), t.After.PolicyOf(topic.Name)) {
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

func riskWarning(d api.Discarded) string {
	return "the weaker policy may discard " + strings.TrimPrefix(d.String(), "discarded ")
}

// policyWarnings names the settings that a replaced policy gives up, which its author may just have left out.
func (t Transition) policyWarnings() (all []string) {
	before := map[string]fsm.Policy{}
	for _, p := range t.Before.Policies {
		before[p.Pattern] = p
	}
	for _, is := range t.After.Policies {
		was := before[is.Pattern]
		if is.Durable && is.Keep < was.Keep {
			all = append(all, fmt.Sprintf("this shortens --keep from %s to %s for %s; a subscriber that is absent for longer is "+
				"removed with its events", durationText(was.Keep), durationText(is.Keep), is.Pattern))
		}
		if is.Retry == 0 && was.Retry > 0 {
			all = append(all, "this ends --retry for "+is.Pattern+"; an event is now dropped if its subscriber throws an exception")
		}
	}
	return all
}

// durationText omits trailing units that are zero.
func durationText(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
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

// linkWarnings names the first few links that now end durability.
func (t Transition) linkWarnings() (all []string) {
	questions := 0
	for _, from := range t.durableSources() {
		for _, l := range t.After.VisibleLinks(t.Viewer, from) {
			to, _ := LinkName(t.After, l)
			if !t.concernsLink(from.Name, to, l) {
				continue
			}
			if l.Remote != nil {
				questions++
				if questions > maxLinkWarnings {
					continue
				}
			}
			if t.EndsDurability(from.Name, to, l.Remote) {
				all = append(all, api.Link{From: from.Name, To: to}.DurabilityWarning())
			}
			if len(all) == maxLinkWarnings {
				return all
			}
		}
	}
	return all
}

// durableSources returns the durable topics whose links the change may concern.
func (t Transition) durableSources() (all []*topics.Topic) {
	switch {
	case len(t.After.Policies) == 0:
	case t.changesPolicies() || t.Pattern != "":
		all = slices.Collect(t.After.VisibleTo(t.Viewer).Graph.All())
	default:
		for _, name := range t.changedTopics() {
			if _, is := t.After.Graph.Difference(t.Before.Graph, name); is != nil {
				all = append(all, is)
			}
		}
	}
	return slices.DeleteFunc(all, func(from *topics.Topic) bool { return len(from.Links) == 0 || !t.After.PolicyOf(from.Name).Durable })
}

// concernsLink reports whether a link is new, or is local and has an end whose durability the change sets.
func (t Transition) concernsLink(from, to string, l topics.Link) bool {
	if t.Before.Graph.FindLink(from, t.After.Graph.TargetIdentity(l)) == nil {
		return true
	}
	isSet := func(name string) bool {
		named := t.Pattern != "" && subject.Matches(t.Pattern, subject.Append(nil, name))
		return named || t.Before.PolicyOf(name).Durable != t.After.PolicyOf(name).Durable
	}
	return l.Remote == nil && (isSet(from) || isSet(to))
}
