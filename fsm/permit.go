package fsm

import (
	"strings"

	"floe/topics"
	"floe/topics/access"
)

// Permits returns an *access.Denial unless a client with the permissions p may request op. An op that is not listed
// here is denied to every client with a grant.
func (v *View) Permits(p *access.Permissions, op Op) error {
	if p == nil {
		return nil
	}
	switch o := op.(type) {
	case CreateTopic:
		return p.Check(access.Manage, o.Name)
	case DestroyTopic:
		return p.Check(access.Manage, o.Name)
	case Link:
		return v.checkLink(p, o)
	case Unlink:
		return p.Check(access.Manage, o.From)
	case Subscribe:
		return v.checkNewSubscription(p, o)
	case TakeOver:
		return v.checkNewSubscription(p, Subscribe(o))
	case Unsubscribe:
		return v.checkUnsubscribe(p, o)
	case AddGroup:
		return p.Check(access.Manage, o.Topic)
	case SetGroup:
		return p.Check(access.Manage, o.Topic)
	case DropGroup:
		return p.Check(access.Manage, o.Topic)
	case Revert:
		return nil // the other ops of its batch make the changes
	case Batch:
		for _, part := range o.Ops {
			if err := v.Permits(p, part); err != nil {
				return err
			}
		}
		return nil
	}
	return p.Deny(access.Administer, "the change "+op.Kind().spec().name)
}

func (v *View) checkLink(p *access.Permissions, o Link) error {
	if err := p.Check(access.Manage, o.From); err != nil {
		return err
	}
	target := o.To
	if o.Remote != nil {
		target = v.remoteName(o.Remote)
	}
	if target == anyTarget && o.Remote != nil && !p.AllowsAll(access.Publish) {
		return p.Deny(access.Publish, anyTarget)
	}
	if o.Remote != nil && o.Remote.Messages == nil && p.AllowsRemote(access.Publish, target) {
		return nil
	}
	return p.Check(access.Publish, target)
}

// anyTarget stands for a topic of an external Ice server. That server chooses where the events go, which may be any
// topic of this cluster.
const anyTarget = ">"

// remoteName returns the name under which grants refer to a link target outside the graph.
func (v *View) remoteName(r *topics.Remote) string {
	if r.Messages != nil {
		return r.Identity.Category + ":" + r.Identity.Name
	}
	for _, peer := range v.Clusters {
		if peer.ID == r.Cluster {
			return peer.Name + "/" + topics.TopicName(r.Identity)
		}
	}
	return anyTarget
}

// checkNewSubscription adds the link objects under the cluster's id to checkSubscription. The state machine applies only
// the latter, because stored logs must replay as they did.
func (v *View) checkNewSubscription(p *access.Permissions, o Subscribe) error {
	if id := o.Subscription.Identity; id.Category == v.ClusterID && v.ClusterID != "" {
		return p.Deny(access.Administer, "subscribing the object "+id.Category+"/"+id.Name)
	}
	return v.checkSubscription(p, o.Topic, &o.Subscription)
}

// checkSubscription also covers a subscriber that is one of this cluster's own Ice objects. A node would call it from
// its own address, and so with permissions that the client may lack.
func (v *View) checkSubscription(p *access.Permissions, topic string, s *topics.Subscription) error {
	if err := p.Check(access.Subscribe, topic); err != nil || p == nil || s.Identity.Category != v.Graph.Instance() {
		return err
	}
	name := s.Identity.Name
	if name == "TopicManager" || strings.HasPrefix(name, "topic.") {
		return p.Deny(access.Administer, "subscribing the object "+name)
	}
	for _, suffix := range []string{".publish", ".link"} {
		if target, ok := strings.CutSuffix(name, suffix); ok {
			return p.Check(access.Publish, target)
		}
	}
	return nil
}

// checkUnsubscribe lets a principal remove its own subscriptions, and a manager any.
func (v *View) checkUnsubscribe(p *access.Permissions, o Unsubscribe) error {
	if p.Allows(access.Manage, o.Topic) {
		return nil
	}
	if err := p.Check(access.Subscribe, o.Topic); err != nil {
		return err
	}
	t := v.Graph.Topic(o.Topic)
	if t == nil {
		return nil
	}
	s := t.Subscription(o.Identity)
	if s == nil {
		return nil
	}
	who := p.Grant().Who
	_, imported := access.TokenName(s.Owner)
	_, hasToken := access.TokenName(who)
	if s.Owner == who || (imported || s.Owner == "") && !hasToken && !access.IsCertificate(who) {
		return nil // its own; or the subscriber is unknown, and may be this client if that has no credentials
	}
	if owner := v.Grants.For(access.ParseClient(s.Owner)); owner == nil || owner.Grant().Who != who {
		return p.Deny(access.Manage, o.Topic)
	}
	return nil
}
