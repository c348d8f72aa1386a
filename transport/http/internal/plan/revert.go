package plan

import (
	"fmt"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/topics/brief"
	"floe/transport/http/api"
)

// maxNotReverted limits the changes that [NotReverted] names one by one.
const maxNotReverted = 20

// NotReverted returns warnings that name the changes which clients have made after index, and which a revert to it leaves
// in place. all is the complete state, and revert the batch that [fsm.View.RevertTo] returned for the viewer's part of it.
func NotReverted(all *fsm.View, viewer *access.Permissions, index uint64, revert fsm.Batch) []string {
	changes, _ := all.VisibleTo(viewer).History.After(index)
	warnings := settingsNotReverted(changes)
	if n := hiddenLinksNotReverted(all, viewer, index); n > 0 {
		warnings = append(warnings, fmt.Sprintf("not reverted: the removal of %s that your grant hides; "+
			"ask an administrator, whose floe history --json lists the links of each destroyed topic", api.Plural(n, "link")))
	}
	if names := withLostSubscribers(all, changes, revert); len(names) > 0 {
		warnings = append(warnings, "not reverted: the removal of subscribers with "+brief.List(names, brief.Usual)+
			", because the topic was created again or they have lost access; they must subscribe again")
	}

	destroyed := map[string]bool{}
	for _, op := range revert.Ops {
		if o, ok := op.(fsm.DestroyTopic); ok {
			destroyed[o.Name] = true
		}
	}
	var names []string
	for _, c := range changes {
		for _, s := range c.Subscriptions {
			withItsTopic := s.Was != nil || destroyed[s.Topic]
			if !c.ByNode && c.Was == 0 && !s.Group && !withItsTopic {
				names = append(names, fmt.Sprintf("%q", s.Topic))
			}
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		warnings = append(warnings, "not reverted: changes of the subscribers of "+brief.List(slices.Compact(names), brief.Usual))
	}
	return warnings
}

// withLostSubscribers returns the quoted names of the topics that existed before the changes and were destroyed by one,
// if some of their subscribers are still missing after the revert.
func withLostSubscribers(v *fsm.View, changes []*fsm.Change, revert fsm.Batch) (names []string) {
	type subscriber struct {
		topic    string
		identity topics.Identity
	}
	returning := map[subscriber]bool{}
	for _, op := range revert.Ops {
		if o, ok := op.(fsm.Subscribe); ok {
			returning[subscriber{o.Topic, o.Subscription.Identity}] = true
		}
	}

	replaced := map[string]bool{} // topics that an earlier change has created or destroyed
	for _, c := range changes {
		for _, s := range c.Subscriptions {
			if s.Was == nil || s.Group || replaced[s.Topic] || returning[subscriber{s.Topic, s.Identity}] {
				continue
			}
			if v.Graph.FindSubscription(s.Topic, s.Identity) == nil {
				names = append(names, fmt.Sprintf("%q", s.Topic))
			}
		}
		for _, t := range c.Topics {
			replaced[t.Name] = true
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// settingsNotReverted names the latest changes of settings, oldest first. A change that was repeated has its last index.
func settingsNotReverted(changes []*fsm.Change) (warnings []string) {
	seen := map[string]bool{}
	for _, c := range slices.Backward(changes) {
		if !c.OutlastsRevert() {
			continue
		}
		_, text := c.Describe()
		if !seen[text] && len(warnings) < maxNotReverted {
			warnings = append(warnings, fmt.Sprintf("not reverted: %s (index %d)", text, c.Index))
		}
		seen[text] = true
	}

	if more := len(seen) - len(warnings); more > 0 {
		warnings = append(warnings, fmt.Sprintf("not reverted: %d more before these, which floe history lists", more))
	}
	slices.Reverse(warnings)
	return warnings
}
