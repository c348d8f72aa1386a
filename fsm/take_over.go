package fsm

import (
	"fmt"

	"floe/topics"
	"floe/topics/access"
)

// TakeOver gives a subscription of a durable topic the proxy, QoS and credentials of a restarted subscriber. It keeps its
// serial, and with that its backlogs. Serial and TakenOver of Subscription name the subscription that the proposer found
// to be failing. If that was removed meanwhile, the op acts as [Subscribe]. If it was replaced or taken over, or belongs
// to another principal, the op fails with topics.ErrSubscribed.
type TakeOver Subscribe

// Kind implements [Op].
func (TakeOver) Kind() Kind { return KindTakeOver }

func (o TakeOver) subject() string {
	return fmt.Sprintf("%.100q of %.100q", o.Subscription.Identity.Name, o.Topic)
}

func (o TakeOver) apply(d *draft) (Result, error) {
	s := withoutGroup(o.Subscription)
	old := d.Graph.FindSubscription(o.Topic, s.Identity)
	asFound := old != nil && old.Group == "" && old.Serial == s.Serial && old.TakenOver == s.TakenOver
	if !asFound || !(d.samePrincipal(old.Owner, s.Owner) || d.gainedCertificate(old, &s)) || !d.mayReceive(o.Topic, &s) {
		return Subscribe(o).apply(d)
	}
	s.TakenOver = d.at
	d.Graph = d.Graph.WithSubscription(o.Topic, s)
	return Result{Serial: s.Serial}, nil
}

// gainedCertificate reports whether a client with a certificate calls from the address that has subscribed without one.
func (v *View) gainedCertificate(old, s *topics.Subscription) bool {
	return v.Version >= Version12 && len(s.Credentials) > 0 && old.Owner != "" && s.Credentials[0].From == old.Owner
}

// samePrincipal reports whether an Ice client is the owner of a subscription. Clients without a certificate are known only
// by their addresses, and count as one principal if the same grant covers them.
func (v *View) samePrincipal(owner, client string) bool {
	if access.IsCertificate(owner) {
		return owner == client
	}
	if _, imported := access.TokenName(owner); imported || owner == "" { // the subscriber is unknown
		return !access.IsCertificate(client) || v.Grants.For(access.ParseClient(client)) == nil
	}
	grantOf := func(address string) string {
		if p := v.Grants.For(access.ParseClient(address)); p != nil {
			return p.Grant().Who
		}
		return ""
	}
	return !access.IsCertificate(client) && grantOf(owner) == grantOf(client)
}
