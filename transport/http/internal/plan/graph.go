package plan

import (
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/internal/icelink"
)

// changedTopics returns the sorted names of the visible topics that may differ, and are in any of the given states.
func (t Transition) changedTopics(in ...*fsm.View) (names []string) {
	t.After.Graph.Compare(t.Before.Graph, func(id topics.ID) {
		for _, v := range in {
			if name, exists := v.Graph.Name(id); exists && t.Viewer.Allows(access.See, name) {
				names = append(names, name)
			}
		}
	})
	slices.Sort(names)
	return slices.Compact(names)
}

// Destroyed returns the set of the topics that go.
func (t Transition) Destroyed() map[string]bool {
	destroyed := map[string]bool{}
	t.After.Graph.Compare(t.Before.Graph, func(id topics.ID) {
		name, existed := t.Before.Graph.Name(id)
		if next, exists := t.After.Graph.Name(id); !existed || exists && next == name {
			return
		}
		if t.After.Graph.ID(name) == 0 && t.Viewer.Allows(access.See, name) {
			destroyed[name] = true
		}
	})
	return destroyed
}

// Changes lists the created topics, then the links and queue groups that differ, then the destroyed topics.
func (t Transition) Changes() []api.Change {
	created := []api.Change{}
	var links, destroyed []api.Change
	for _, name := range t.changedTopics(t.Before, t.After) {
		was, is := t.After.Graph.Difference(t.Before.Graph, name)
		if was != nil {
			links = append(links, t.removedLinks(was)...)
			links = append(links, t.removedGroups(was)...)
		}
		if is != nil {
			links = append(links, t.setLinks(is)...)
			links = append(links, t.setGroups(is)...)
		}
		switch {
		case was == nil && is != nil:
			created = append(created, api.Change{Op: "create", From: name})
		case was != nil && is == nil:
			destroyed = append(destroyed, api.Change{Op: "destroy", From: name})
		}
	}
	return append(append(created, links...), destroyed...)
}

// removedLinks omits the links to an external IceStorm, which are listed as losses.
func (t Transition) removedLinks(was *topics.Topic) (all []api.Change) {
	for _, l := range t.Before.VisibleLinks(t.Viewer, was) {
		if to, remote := LinkName(t.Before, l); remote != RemoteIceStorm && !t.keepsLink(was.Name, l) {
			all = append(all, api.Change{Op: "unlink", From: was.Name, To: to, Cost: l.Cost})
		}
	}
	return all
}

// keepsLink reports whether a link remains with its serial, and so with its backlog.
func (t Transition) keepsLink(from string, l topics.Link) bool {
	next := t.After.Graph.FindLink(from, t.Before.Graph.TargetIdentity(l))
	return next != nil && next.Serial == l.Serial
}

func (t Transition) setLinks(is *topics.Topic) (all []api.Change) {
	for _, l := range t.After.VisibleLinks(t.Viewer, is) {
		to, _ := LinkName(t.After, l)
		at := icelink.Address(l.Remote)
		switch old := t.Before.Graph.FindLink(is.Name, t.After.Graph.TargetIdentity(l)); {
		case old == nil || old.Serial != l.Serial:
			all = append(all, api.Change{Op: "link", From: is.Name, To: to, Cost: l.Cost, At: at})
		case old.Cost != l.Cost || icelink.Address(old.Remote) != at:
			all = append(all, api.Change{Op: "cost", From: is.Name, To: to, Cost: l.Cost, Was: old.Cost,
				At: at, WasAt: icelink.Address(old.Remote)})
		}
	}
	return all
}

// Values of api.Link.Remote.
const (
	// RemoteFloe precedes the name of another cluster.
	RemoteFloe = "floe "
	// RemoteIceStorm stands for an external IceStorm.
	RemoteIceStorm = "icestorm"
)

// MessagesName returns the display name of a link target that is an RMR message type.
func MessagesName(m *topics.Messages) string { return api.ToMessages + ":" + m.String() }

// LinkValue returns a link of the topic from, as far as the replicated state describes it.
func LinkValue(v *fsm.View, from string, l topics.Link, addresses *icelink.Addresses) api.Link {
	to, remote := LinkName(v, l)
	link := api.Link{From: from, To: to, Cost: l.Cost, Remote: remote, At: addresses.Of(l.Remote)}
	if remote == RemoteIceStorm && addresses.Expressible(l.Remote) {
		link.Instance = l.Remote.Identity.Category
	}
	return link
}

// LinkName returns the To and Remote fields of [api.Link].
func LinkName(v *fsm.View, l topics.Link) (to, remote string) {
	if l.Remote == nil {
		to, _ = v.Graph.Name(l.To)
		return to, ""
	}
	if l.Remote.Messages != nil {
		return MessagesName(l.Remote.Messages), api.ToMessages
	}
	name := topics.TopicName(l.Remote.Identity)
	if l.Remote.Cluster == "" {
		return l.Remote.Identity.Category + "/" + name, RemoteIceStorm
	}
	for _, p := range v.Clusters {
		if p.ID == l.Remote.Cluster {
			return p.Name + "/" + name, RemoteFloe + p.Name
		}
	}
	return l.Remote.Cluster + "/" + name, RemoteFloe + l.Remote.Cluster
}
