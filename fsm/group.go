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
	// ErrGroup means that the name is invalid, or that the change would leave a group on a topic that is not durable.
	ErrGroup topics.Kind = "invalid queue group"
	// ErrNoGroup means that the topic has no such group.
	ErrNoGroup topics.Kind = "no such queue group"
)

// maxGroupName limits the name of a group, in bytes. Replicas must agree on it.
const maxGroupName = 255

// AddGroup declares a durable queue group: a subscription without an owner or a proxy, whose events go to the NATS
// subscribers in the queue group of that name. Only [DropGroup] and the topic's destruction remove it. The result's Count
// is 0 if the group existed.
type AddGroup struct {
	Topic string `codec:"t"`
	Name  string `codec:"n"`
}

// DropGroup removes a durable queue group, and with it its backlogs.
type DropGroup struct {
	Topic string `codec:"t"`
	Name  string `codec:"n"`
}

// Kind implements [Op].
func (AddGroup) Kind() Kind { return KindAddGroup }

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
	if s.Group != "" {
		return AddGroup{Topic: topic, Name: s.Group}
	}
	return Subscribe{Topic: topic, Subscription: s}
}

// RaisedFor returns the state in which op would run. That is v, unless op needs [Version10], which a cluster enters only
// for such an op: it is then a copy of v with that version. The error is a *[Refusal] if the cluster's version is too low
// and cannot be raised.
func (v *View) RaisedFor(op Op) (*View, error) {
	need := MinVersion(op)
	if need <= max(v.Version, 1) {
		return v, nil
	}
	if need <= AutomaticVersion {
		return v, refusef(ErrVersion, "this needs cluster version %d, but the cluster is at %d; upgrade all nodes first", need, v.Version)
	}
	var older []string
	for _, m := range v.Members {
		if m.Supports < need {
			older = append(older, m.ID)
		}
	}
	if older != nil {
		return v, refusef(ErrVersion, "queue groups need cluster version %d; first upgrade or remove the nodes that run an older release: %.200s",
			need, strings.Join(older, ", "))
	}
	if v.Version < AutomaticVersion {
		return v, refusef(ErrVersion, "queue groups need cluster version %d, but the cluster is at %d; start all voters on this release, "+
			"and try again", need, v.Version)
	}
	raised := *v
	raised.Version = need
	return &raised, nil
}
