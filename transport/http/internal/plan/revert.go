package plan

import (
	"fmt"
	"slices"

	"floe/fsm"
	"floe/transport/internal/brief"
)

// maxNotReverted limits the changes that [NotReverted] names one by one.
const maxNotReverted = 20

// NotReverted returns warnings that name the changes which clients have made after index, and which a revert to it leaves
// in place. v is the state that the caller may see, and revert the batch that [fsm.View.RevertTo] returned.
func NotReverted(v *fsm.View, index uint64, revert fsm.Batch) []string {
	changes, _ := v.History.After(index)
	warnings := settingsNotReverted(changes)

	destroyed := map[string]bool{}
	for _, op := range revert.Ops {
		if o, ok := op.(fsm.DestroyTopic); ok {
			destroyed[o.Name] = true
		}
	}
	var topics []string
	for _, c := range changes {
		for _, s := range c.Subscriptions {
			withItsTopic := s.Was != nil || destroyed[s.Topic]
			if !c.ByNode && c.Was == 0 && !s.Group && !withItsTopic {
				topics = append(topics, fmt.Sprintf("%q", s.Topic))
			}
		}
	}
	if len(topics) > 0 {
		slices.Sort(topics)
		warnings = append(warnings, "not reverted: changes of the subscribers of "+brief.Join(slices.Compact(topics), ", "))
	}
	return warnings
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
