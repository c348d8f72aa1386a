package plan

import (
	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
)

// GroupAdded returns the change that declares a durable queue group.
func GroupAdded(topic, name string, prefetch int) api.Change {
	c := groupChange("subscribe", topic, name)
	c.Prefetch = prefetch
	return c
}

// GroupRemoved returns the change that removes a durable queue group.
func GroupRemoved(topic, name string) api.Change { return groupChange("unsubscribe", topic, name) }

// PrefetchChanged returns the change that gives an existing group another prefetch.
func PrefetchChanged(p fsm.PrefetchChange) api.Change {
	c := groupChange("prefetch", p.Topic, p.Group)
	c.Prefetch = p.Is
	c.Was = int32(p.Was)
	return c
}

// GroupSet returns the change that op requests of v.
func GroupSet(v *fsm.View, op fsm.SetGroup) api.Change {
	if !v.Graph.HasGroup(op.Topic, op.Name) {
		return GroupAdded(op.Topic, op.Name, op.Prefetch)
	}
	return PrefetchChanged(fsm.PrefetchChange{Topic: op.Topic, Group: op.Name, Was: v.Graph.Prefetch(op.Topic, op.Name), Is: op.Prefetch})
}

func groupChange(op, topic, name string) api.Change {
	return api.Change{Op: op, From: topic, To: topics.GroupCategory + "/" + name, Group: name}
}

func (t Transition) removedGroups(was *topics.Topic) (all []api.Change) {
	for _, s := range was.Subscriptions {
		if s.Group != "" && sameGroup(t.After, was.Name, s) == nil {
			all = append(all, GroupRemoved(was.Name, s.Group))
		}
	}
	return all
}

// setGroups lists the groups of a topic that are new, or have another prefetch.
func (t Transition) setGroups(is *topics.Topic) (all []api.Change) {
	for _, s := range is.Subscriptions {
		if s.Group == "" {
			continue
		}
		old := sameGroup(t.Before, is.Name, s)
		if old == nil {
			all = append(all, GroupAdded(is.Name, s.Group, s.Prefetch))
		} else if old.Prefetch != s.Prefetch {
			all = append(all, PrefetchChanged(fsm.PrefetchChange{Topic: is.Name, Group: s.Group, Was: old.Prefetch, Is: s.Prefetch}))
		}
	}
	return all
}

// sameGroup returns the group of v that has the name and the serial of group, and so its backlog, or nil.
func sameGroup(v *fsm.View, topic string, group topics.Subscription) *topics.Subscription {
	s := v.Graph.FindSubscription(topic, group.Identity)
	if s == nil || s.Serial != group.Serial || s.Group == "" {
		return nil
	}
	return s
}
