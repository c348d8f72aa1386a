package delivery

import (
	"fmt"

	"floe/fsm"
	"floe/topics"
)

// groupKind is the kind of a party that is a durable queue group.
const groupKind = "queue group"

// party is the [Owner] of a queue as operators see it. It does not keep the queue alive.
type party struct{ kind, topic, name, client, address string }

// party takes the owner's lock.
func (o *Owner) party() party {
	p := party{kind: o.Kind, topic: o.Topic, name: o.Name}
	if o.group != "" {
		return p.asGroup()
	}
	if o.Client != nil {
		p.client, p.address = o.Client()
	}
	return p
}

// party is like [Owner.party] for a caller that holds r.mu.
func (r *Receiver) party() party {
	if r.group != "" {
		return party{kind: groupKind, topic: r.name, name: r.group}
	}
	return party{kind: r.queue.owner.Kind, topic: r.name, name: r.queue.owner.Name, address: r.address}
}

// asGroup turns a subscriber with the identity of a queue group into that group. It returns other parties unchanged.
func (p party) asGroup() party {
	name, found := topics.GroupName(p.name)
	if !found || p.kind != "subscriber" {
		return p
	}
	return party{kind: groupKind, topic: p.topic, name: name}
}

// resolve is like asGroup for a party from the spool, which stores only identities. An Ice subscriber may have the
// identity of a queue group, so the view decides. A group that was removed is still a group.
func (p party) resolve(v *fsm.View) party {
	group := p.asGroup()
	s := v.Graph.FindSubscription(p.topic, topics.GroupIdentity(group.name))
	if s != nil && s.Group == "" {
		return p
	}
	return group
}

func (p party) String() string {
	text := fmt.Sprintf("%s %q", p.kind, p.name)
	if p.kind != "node" && (p.kind != "stream" || p.topic != "") {
		text += fmt.Sprintf(" of topic %q", p.topic)
	}
	switch {
	case p.client != "":
		text += fmt.Sprintf(" (%q at %s)", p.client, p.address)
	case p.address != "":
		text += fmt.Sprintf(" (at %s)", p.address)
	}
	return text
}

// noun returns what a log message calls the party.
func (p party) noun() string {
	if p.kind == groupKind || p.kind == "link" {
		return p.kind
	}
	return "client"
}

// logKey returns the key of the party's name in the log.
func (p party) logKey() string {
	if p.kind == groupKind {
		return "group"
	}
	return "receiver"
}

func (p party) logFields() []any {
	return []any{"kind", p.kind, "topic", p.topic, p.logKey(), p.name, "name", p.client, "address", p.address}
}
