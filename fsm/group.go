package fsm

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"floe/topics"
)

// Reasons for refusing a change of the durable queue groups.
const (
	// ErrGroup means that the name or the prefetch is invalid, or that the change would leave a group on a topic that is not durable.
	ErrGroup topics.Kind = "invalid queue group"
	// ErrNoGroup means that the topic has no such group.
	ErrNoGroup topics.Kind = "no such queue group"
)

// Replicas must agree on these limits.
const (
	maxGroupName = 255 // in bytes
	maxPrefetch  = 256
)

// AddGroup declares a durable queue group: a subscription without an owner or a proxy, whose events go to the NATS
// subscribers in the queue group of that name. Only [DropGroup] and the topic's destruction remove it. The result's Count
// is 0 if the group existed.
type AddGroup struct {
	Topic string `codec:"t"`
	Name  string `codec:"n"`
}

// SetGroup is like [AddGroup], but also sets the group's prefetch; 0 removes it. An existing group keeps its serial, and with
// that its backlogs. The result's Count is 0 if nothing changed.
type SetGroup struct {
	Topic    string `codec:"t"`
	Name     string `codec:"n"`
	Prefetch int    `codec:"f,omitempty"`
}

// DropGroup removes a durable queue group, and with it its backlogs.
type DropGroup struct {
	Topic string `codec:"t"`
	Name  string `codec:"n"`
}

// Kind implements [Op].
func (AddGroup) Kind() Kind { return KindAddGroup }

// Kind implements [Op].
func (SetGroup) Kind() Kind { return KindSetGroup }

// Kind implements [Op].
func (DropGroup) Kind() Kind { return KindDropGroup }

// CheckGroupName returns a *[Refusal] unless NATS clients can join a group of that name, and commands can name it as
// group/NAME.
func CheckGroupName(name string) error {
	forbidden := func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) || strings.ContainsRune(`/\"'*>`, r) }
	if name != "" && len(name) <= maxGroupName && utf8.ValidString(name) && !strings.ContainsFunc(name, forbidden) {
		return nil
	}
	return &Refusal{Kind: ErrGroup, Name: fmt.Sprintf("%.100s", name), Detail: fmt.Sprintf(
		`a name has 1 to %d bytes, without spaces, control characters, quotes, / \ * or >`, maxGroupName)}
}

// Check returns a *[Refusal] if the name or the prefetch is invalid.
func (o SetGroup) Check() error {
	if err := CheckGroupName(o.Name); err != nil {
		return err
	}
	if o.Prefetch < 0 || o.Prefetch > maxPrefetch {
		return &Refusal{Kind: ErrGroup, Name: o.Name, Detail: fmt.Sprintf(
			"the prefetch must be from 1 to %d, or 0 for none, not %d", maxPrefetch, o.Prefetch)}
	}
	return nil
}

// For returns an op that has the effect of o on v. That is an [AddGroup] if there is no prefetch to set or to remove, so
// that only the use of a prefetch needs [Version11].
func (o SetGroup) For(v *View) Op {
	if o.Prefetch == 0 && v.Graph.Prefetch(o.Topic, o.Name) == 0 {
		return AddGroup{Topic: o.Topic, Name: o.Name}
	}
	return o
}

func (o AddGroup) apply(d *draft) (Result, error) {
	if err := CheckGroupName(o.Name); err != nil {
		return Result{}, err
	}
	id := topics.GroupIdentity(o.Name)
	switch old := d.Graph.FindSubscription(o.Topic, id); {
	case d.Graph.ID(o.Topic) == 0:
		return Result{}, refuse(topics.ErrNoTopic, o.Topic)
	case old != nil && old.Group != "":
		return Result{Serial: old.Serial}, nil
	case old != nil:
		return Result{}, &Refusal{Kind: ErrGroup, Name: o.Name, Detail: fmt.Sprintf(
			"an Ice subscriber of topic %q has the identity group/%s; choose another name, or unsubscribe it", o.Topic, o.Name)}
	case !d.PolicyOf(o.Topic).Durable:
		return Result{}, &Refusal{Kind: ErrGroup, Name: o.Name, Detail: fmt.Sprintf(
			"topic %q is not durable; first give it a policy with floe policy set PATTERN --durable --retry 5s", o.Topic)}
	}
	g, serial, err := d.Graph.Subscribe(o.Topic, topics.Subscription{Identity: id, Group: o.Name})
	d.Graph = g
	return Result{Serial: serial, Count: 1}, err
}

func (o SetGroup) apply(d *draft) (Result, error) {
	if err := o.Check(); err != nil {
		return Result{}, err
	}
	result, err := AddGroup{Topic: o.Topic, Name: o.Name}.apply(d)
	if err != nil {
		return Result{}, err
	}
	group := *d.Graph.FindSubscription(o.Topic, topics.GroupIdentity(o.Name))
	if group.Prefetch == o.Prefetch {
		return result, nil
	}
	group.Prefetch = o.Prefetch
	d.Graph = d.Graph.WithSubscription(o.Topic, group)
	result.Count = 1
	return result, nil
}

func (o DropGroup) apply(d *draft) (Result, error) {
	if d.Graph.ID(o.Topic) == 0 {
		return Result{}, refuse(topics.ErrNoTopic, o.Topic)
	}
	if !d.Graph.HasGroup(o.Topic, o.Name) {
		return Result{}, refuse(ErrNoGroup, fmt.Sprintf("%.300s", o.Name))
	}
	g, _, err := d.Graph.Unsubscribe(o.Topic, topics.GroupIdentity(o.Name), 0)
	d.Graph = g
	return Result{Count: 1}, err
}

// withoutGroup clears the fields that only [AddGroup] and [SetGroup] may set.
func withoutGroup(s topics.Subscription) topics.Subscription {
	s.Group = ""
	s.Prefetch = 0
	return s
}

// checkNotGroup refuses the ops of Ice subscribers for the identity of a group.
func (v *View) checkNotGroup(topic string, id topics.Identity) error {
	if s := v.Graph.FindSubscription(topic, id); s != nil && s.Group != "" {
		return &Refusal{Kind: ErrDenied, Name: topic, Detail: fmt.Sprintf(
			"group/%s is a queue group, which only floe group remove ends", s.Group)}
	}
	return nil
}

// checkGroupsStayDurable refuses policies that leave a group on an ordinary topic. It runs after the complete command, so
// that a batch may remove a policy and its groups in any order.
func (d *draft) checkGroupsStayDurable(before *View) error {
	if d.Version < Version10 || sameList(before.Policies, d.Policies) {
		return nil
	}
	for t := range d.Graph.WithReceivers() {
		if groups := t.Groups(); groups != nil && !d.PolicyOf(t.Name).Durable {
			return &Refusal{Kind: ErrGroup, Name: groups[0], Detail: fmt.Sprintf(
				"topic %q would no longer be durable; first remove its groups with floe group remove", t.Name)}
		}
	}
	return nil
}

// sameList reports whether two immutable lists are the same one.
func sameList[E any](a, b []E) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// resubscribeOp returns the op that brings back a subscription.
func resubscribeOp(topic string, s topics.Subscription) Op {
	if s.Prefetch != 0 {
		return SetGroup{Topic: topic, Name: s.Group, Prefetch: s.Prefetch}
	}
	if s.Group != "" {
		return AddGroup{Topic: topic, Name: s.Group}
	}
	return Subscribe{Topic: topic, Subscription: s}
}
