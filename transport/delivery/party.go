package delivery

import "fmt"

// party is the [Owner] of a queue as operators see it. It does not keep the queue alive.
type party struct{ kind, topic, name, client, address string }

// party takes the owner's lock.
func (o *Owner) party() party {
	p := party{kind: o.Kind, topic: o.Topic, name: o.Name}
	if o.Client != nil {
		p.client, p.address = o.Client()
	}
	return p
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

func (p party) logFields() []any {
	return []any{"kind", p.kind, "topic", p.topic, "receiver", p.name, "name", p.client, "address", p.address}
}
