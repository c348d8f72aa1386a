package ice

import (
	"cmp"
	"context"
	"net/netip"
	"reflect"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
	"floe/transport/internal/auth"
)

// grantRules has the permission that each operation of a topic, or of its link object, needs on that topic. An
// operation without an entry is denied to every client with a grant. Changes are checked in full by [Service.change].
var grantRules = map[string]access.Action{
	"ice_ping": access.See, "ice_isA": access.See, "ice_id": access.See, "ice_ids": access.See,
	"getName": access.See, "getPublisher": access.See, "getNonReplicatedPublisher": access.See,
	"getLinkProxy": access.See, "getLinkInfoSeq": access.See, "getSubscribers": access.See, "reap": access.See,

	"forward":                  access.Publish,
	"subscribeAndGetPublisher": access.Subscribe,
	"unsubscribe":              access.See, // needs subscribe or manage, depending on the subscription
	"link":                     access.Manage,
	"unlink":                   access.Manage,
	"destroy":                  access.Manage,
}

// sharedOperations are the operations of the objects that belong to no topic. Every client whose grant lists anything
// may call them; those that take or return topics check each one. Any other operation is denied.
var sharedOperations = map[string]bool{
	"ice_ping": true, "ice_isA": true, "ice_id": true, "ice_ids": true,
	"create": true, "createOrRetrieve": true, "retrieve": true, "retrieveAll": true,
	"getSliceChecksums": true, "getReplicaNode": true, "getTopicManager": true,
	"findObjectById": true, "findAdapterById": true, "getRegistry": true, "nodes": true, "query": true,
}

// permissions returns the permissions of r's client, or nil if nothing limits it.
func permissions(r *server.Request) *access.Permissions { return r.Access().Current().Permissions }

// permits returns the denial of a change, or nil. A subscriber that has got a certificate may still remove the subscription
// that it made without one.
func permits(v *fsm.View, d *auth.Decision, op fsm.Op) error {
	if o, ok := op.(fsm.Unsubscribe); ok && d.Permissions.Allows(access.Subscribe, o.Topic) {
		if s := v.Graph.FindSubscription(o.Topic, o.Identity); s != nil && belongsTo(s, d.Client.Addr) {
			return nil
		}
	}
	return v.Permits(d.Permissions, op)
}

// belongsTo reports whether a subscription was made from an address without credentials, or was imported and leads there.
func belongsTo(s *topics.Subscription, from netip.Addr) bool {
	if _, byToken := access.TokenName(s.Owner); s.Owner != "" && !byToken {
		return s.Owner == access.Client{Addr: from}.String()
	}
	return slices.ContainsFunc(unmarshal(s.Proxy).Endpoints, func(e proto.Endpoint) bool {
		host, err := netip.ParseAddr(e.Host)
		return err == nil && host.Unmap() == from
	})
}

// ownedBy returns s with d's client as its owner.
func ownedBy(v *fsm.View, d *auth.Decision, s topics.Subscription) topics.Subscription {
	s.Owner = d.Client.String()
	if d.Certificate != nil {
		s.Credentials, s.ByAdmin = []topics.Credential{v.Recordable(d.Certificate.Credential)}, d.Client.Admin
	}
	return s
}

// renew moves an existing subscription to the certificate with which its owner subscribes again.
func (svc *Service) renew(ctx context.Context, r *server.Request, op fsm.Subscribe) error {
	again := op.Subscription
	s := svc.cluster.View().Graph.FindSubscription(op.Topic, again.Identity)
	if s == nil || len(again.Credentials) == 0 || reflect.DeepEqual(s.Credentials, again.Credentials) {
		return nil
	}
	_, err := svc.cluster.Propose(ctx, fsm.Resubscribe(op), "ice "+caller(r))
	return err
}

// authorize implements server.Config.Allow: both the node's rules and the cluster's grants must permit r.
func (svc *Service) authorize(r *server.Request, s server.Servant) error {
	if svc.config.Access.rules != nil {
		if err := svc.allow(r, s); err != nil {
			return err
		}
	}
	if p, ok := s.(*publisher); ok { // it runs inline, on the connection's goroutine
		return svc.denied(r, r.Access().CheckPublish(p.name))
	}
	decide := func() error {
		d := r.Access().Current()
		return cmp.Or(d.Err, checkGrant(d.Permissions, r, s))
	}
	if s.Inline(r) { // events and local reads must not block the connection
		return svc.denied(r, decide())
	}
	return svc.confirm(r, decide)
}

// confirm returns the exception for a denial of decide that still holds after the node has caught up.
func (svc *Service) confirm(r *server.Request, decide func() error) error {
	return svc.denied(r, auth.Confirm(context.Background(), svc.catchUp(r), decide)) // catching up has its own time limit
}

// checkGrant returns an *access.Denial unless p lets r's client call a servant other than a publisher.
func checkGrant(p *access.Permissions, r *server.Request, s server.Servant) error {
	if p == nil {
		return nil
	}
	topic, ofTopic := topicOf(s)
	action, ruled := grantRules[string(r.Operation)]
	if _, private := s.(*privatePublisher); private {
		action, ruled = access.Publish, true
	}
	switch {
	case ofTopic && ruled:
		return p.Check(action, topic)
	case ofTopic || !sharedOperations[string(r.Operation)]:
		return p.Deny(access.Administer, "the operation "+string(r.Operation))
	case p.None():
		return p.Deny(access.See, "any topic")
	}
	return nil
}

// topicOf returns the topic that a servant belongs to, if any.
func topicOf(s server.Servant) (name string, ok bool) {
	switch s := s.(type) {
	case *publisher:
		return s.name, true
	case *privatePublisher:
		return s.name, true
	case linkServant:
		return s.topic, true
	case topicServant:
		return s.topic, true
	}
	return "", false
}

// check returns the exception for r's client unless it may perform the action on the topic.
func (svc *Service) check(r *server.Request, a access.Action, topic string) error {
	return svc.confirm(r, func() error { return permissions(r).Check(a, topic) })
}

// denied reports a denial and converts it to an exception. It returns nil for nil.
func (svc *Service) denied(r *server.Request, denial error) error {
	if denial == nil {
		return nil
	}
	if svc.config.Denied != nil {
		svc.config.Denied(r.Peer(), denial)
	}
	return unknownException(denial.Error())
}

// visibleLinks returns the links of the topic that r's client may see.
func (t *topic) visibleLinks(r *server.Request) []topics.Link {
	return t.view.VisibleLinks(permissions(r), t.view.Graph.ByID(t.ID))
}
