package topics

import "regexp"

// ID identifies a topic. It is never reused, even for a later topic with the same name. 0 is not a valid ID.
type ID uint64

// Identity names an Ice object: a name and a category, either of which may hold any text.
type Identity struct {
	Name     string `codec:"n,omitempty"`
	Category string `codec:"c,omitempty"`
}

// randomUUID matches a UUID of version 4. Ice's language mappings differ in the case of its letters.
var randomUUID = regexp.MustCompile(`^[[:xdigit:]]{8}-[[:xdigit:]]{4}-4[[:xdigit:]]{3}-[89abAB][[:xdigit:]]{3}-[[:xdigit:]]{12}$`)

// IsUUID reports whether the name is a random UUID, as addWithUUID and generateUUID make it. A program that restarts
// gets another, so such a subscriber cannot return. It may have a category, as a Glacier2 callback has that of its
// session. A queue group may well return, and so may a UUID that is derived from a name or is only a part of the name.
func (id Identity) IsUUID() bool {
	return id.Category != GroupCategory && randomUUID.MatchString(id.Name)
}

// Setting is one quality-of-service entry of a subscription.
type Setting struct {
	Key   string `codec:"k"`
	Value string `codec:"v"`
}

// Topic is a topic with its links and subscriptions. It is immutable: a change creates a new Topic, so an unchanged
// pointer means an unchanged topic.
type Topic struct {
	ID   ID     `codec:"i"`
	Name string `codec:"n"`
	// Links are the outgoing links in order of creation.
	Links []Link `codec:"l,omitempty"`
	// From lists the ids of the local topics that link to this one, sorted and without duplicates.
	From []ID `codec:"-"`
	// Subscriptions are in order of creation.
	Subscriptions []Subscription `codec:"s,omitempty"`
}

// Link leads from the topic that holds it to a topic of this graph (To) or to one outside of it (Remote).
type Link struct {
	// To is the target inside this graph, 0 if Remote is set.
	To ID `codec:"t,omitempty"`
	// Remote is the target outside this graph, nil if To is set.
	Remote *Remote `codec:"r,omitempty"`
	// Cost is the highest cost of an event that passes; 0 lets all pass.
	Cost int32 `codec:"c,omitempty"`
	// Serial identifies the link. It is never reused for another link or subscription.
	Serial uint64 `codec:"s"`
}

// Remote is a link target outside this graph: a topic of an external IceStorm, a topic of another floe cluster, or RMR
// messages.
type Remote struct {
	// Identity is unique among the targets of one source topic. Ice tools display it.
	Identity Identity `codec:"i"`
	// Proxy is the proxy of an IceStorm topic as the client supplied it, in Ice encoding 1.1. It is empty for other
	// targets.
	Proxy []byte `codec:"p,omitempty"`
	// Cluster is the id of the other floe cluster, empty for any other target.
	Cluster string `codec:"c,omitempty"`
	// Topic is the topic's id in the other floe cluster.
	Topic ID `codec:"t,omitempty"`
	// Messages is set if events are forwarded as RMR messages, and nil for a topic.
	Messages *Messages `codec:"m,omitempty"`
}

// Subscription is one receiver of a topic's events.
type Subscription struct {
	// Identity identifies the subscriber, and is unique within the topic.
	Identity Identity `codec:"i"`
	// Proxy is the subscriber's Ice proxy in encoding 1.1. It is opaque to this package.
	Proxy []byte `codec:"p,omitempty"`
	// QoS is sorted by key, without duplicates.
	QoS []Setting `codec:"q,omitempty"`
	// Serial identifies the subscription, and is never reused.
	Serial uint64 `codec:"s"`
	// Owner is the client that subscribed: the name of its credentials, or else its IP address. It is empty if that is
	// unknown. It is opaque to this package, and not part of the digest.
	Owner string `codec:"o,omitempty"`
	// ByAdmin is set if the owner had the role cluster.
	ByAdmin bool `codec:"a,omitempty"`
	// Credentials holds the certificate with which the owner subscribed, if any, followed by its renewals. Like ByAdmin,
	// it is not part of the digest.
	Credentials []Credential `codec:"c,omitempty"`
	// TakenOver is the index of the last change by which a restarted subscriber took the subscription over, or 0. It is not
	// part of the digest.
	TakenOver uint64 `codec:"t,omitempty"`
	// Group is the name of a durable queue group, or "" for an Ice subscriber. A group has only [GroupIdentity], a serial
	// and a prefetch.
	Group string `codec:"g,omitempty"`
	// Prefetch, unless 0, is how many unanswered events each node may have at a group's workers, for each worker. A change
	// keeps the serial.
	Prefetch int `codec:"f,omitempty"`
}

// Setting returns the value of a QoS key, or "" if it is absent.
func (s *Subscription) Setting(key string) string {
	for _, q := range s.QoS {
		if q.Key == key {
			return q.Value
		}
	}
	return ""
}

// Subscription returns the subscription of that identity, nil if there is none. It reads them all;
// [Graph.FindSubscription] does not.
func (t *Topic) Subscription(id Identity) *Subscription {
	return list[Subscription]{short: t.Subscriptions}.find(listKey{identity: id})
}
