package ice

import (
	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/ice/server"
)

// grantRules has the permission that each operation of a topic, or of its link object, needs on that topic. An
// operation without an entry is denied to every client with a grant. Changes are checked in full by [Face.change].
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

// clientOf returns what grants know about the sender of r.
func clientOf(r *server.Request) access.Client {
	if name, shown := r.Certificate(); shown {
		return access.Client{Name: access.Certificate(name)}
	}
	return access.Client{Addr: r.From()}
}

// permissions returns the permissions of r's client, or nil if no grant limits it.
func permissions(v *fsm.View, r *server.Request) *access.Permissions {
	if v.Grants == nil {
		return nil
	}
	client := clientOf(r)
	p := v.Grants.For(client)
	if r.Leaf() == nil || p == nil && v.Grants.For(access.Client{Addr: r.From()}) == nil {
		return p
	}
	// Ice ignores roles while anyone may call it. Here the certificate makes a difference, and so does its role.
	name, err := certs.NameOf(r.Leaf())
	if role := name.Rights(); err == nil && !role.Includes(fsm.RoleOperate) {
		return p.WithinRole(client.Name, string(role), role.Includes(fsm.RolePublish))
	}
	return p
}

// authorize implements server.Config.Allow: both the node's rules and the cluster's grants must permit r.
func (f *Face) authorize(r *server.Request, s server.Servant) error {
	if f.config.Access.rules != nil {
		if err := f.allow(r, s); err != nil {
			return err
		}
	}
	v := f.group.View()
	if v.Grants == nil {
		return nil
	}
	if p, ok := s.(*publisher); ok {
		// A publisher belongs to one connection or datagram socket and runs inline, so it can keep its last decision.
		if from := r.From(); p.grants != v.Grants || p.from != from {
			p.grants, p.from, p.denial = v.Grants, from, permissions(v, r).Check(access.Publish, p.name)
		}
		if p.denial == nil {
			return nil
		}
		return f.denied(r, p.denial)
	}
	return f.denied(r, checkGrant(v, r, s))
}

// checkGrant returns an *access.Denial unless the grants let r's client call a servant other than a publisher.
func checkGrant(v *fsm.View, r *server.Request, s server.Servant) error {
	p := permissions(v, r)
	if link, ok := s.(linkServant); ok && link.sender != "" {
		p = v.Grants.Of(access.Cluster(link.sender))
	}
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
func (f *Face) check(r *server.Request, a access.Action, topic string) error {
	return f.denied(r, permissions(f.group.View(), r).Check(a, topic))
}

// denied reports a denial and converts it to an exception. It returns nil for nil.
func (f *Face) denied(r *server.Request, denial error) error {
	if denial == nil {
		return nil
	}
	if f.config.Denied != nil {
		f.config.Denied(r.Peer(), denial)
	}
	return unknownException(denial.Error())
}

// visibleLinks returns the links of the topic that r's client may see.
func (t *topic) visibleLinks(r *server.Request) []topics.Link {
	return t.view.VisibleLinks(permissions(t.view, r), t.Topic)
}
