package plan

import (
	"fmt"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
)

// HiddenLinksWarning counts the links that go although the viewer cannot see them, or returns "". It names none.
func (t Transition) HiddenLinksWarning() string {
	if t.Viewer == nil {
		return ""
	}

	sources := map[string]bool{}
	t.After.Graph.Compare(t.Before.Graph, func(id topics.ID) {
		if name, existed := t.Before.Graph.Name(id); existed {
			sources[name] = true
		}
	})
	hidden := 0
	for name := range sources {
		was, _ := t.After.Graph.Difference(t.Before.Graph, name)
		if was == nil {
			continue
		}
		for _, l := range was.Links {
			visible := t.Viewer.Allows(access.See, name) && t.Before.SeesTarget(t.Viewer, l)
			if !visible && !t.keepsLink(name, l) {
				hidden++
			}
		}
	}
	if hidden == 0 {
		return ""
	}
	return fmt.Sprintf("this also removes %s that your grant hides, which only an administrator can restore", api.Plural(hidden, "link"))
}

// hiddenLinksNotReverted counts the links that existed at index and went with a topic that the viewer sees, but which
// the viewer cannot see. It omits those that exist again. v is the complete state.
func hiddenLinksNotReverted(v *fsm.View, viewer *access.Permissions, index uint64) (count int) {
	if viewer == nil {
		return 0
	}

	type ends struct {
		from, to string
		remote   topics.Identity
	}
	existed, lost := map[ends]bool{}, map[ends]bool{}
	changes, _ := v.History.After(index)
	for _, c := range changes {
		destroyed := map[string]bool{}
		for _, t := range c.Topics {
			if !t.Made && viewer.Allows(access.See, t.Name) {
				destroyed[t.Name] = true
			}
		}
		for i, l := range c.Links {
			key := ends{from: l.From, to: l.To}
			remote := l.Target().Remote
			if remote != nil {
				key = ends{from: l.From, remote: remote.Identity}
			}
			if _, known := existed[key]; !known {
				existed[key] = l.Was != nil
			}

			withTopic := destroyed[l.From] || remote == nil && destroyed[l.To]
			switch {
			case l.Is != nil:
				delete(lost, key)
			case withTopic && existed[key] && v.VisibleChange(viewer, &fsm.Change{Links: c.Links[i : i+1]}) == nil:
				lost[key] = true
			}
		}
	}
	return len(lost)
}
