package ice

import (
	"context"
	"errors"
	"fmt"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// managerType implements TopicManager. createOrRetrieve was added in Ice 3.8.
var managerType = &server.Interface[*Service]{
	IDs: []string{"::Ice::Object", "::IceStorm::TopicManager", "::IceStorm::TopicManagerInternal"},
	ID:  "::IceStorm::TopicManagerInternal",
	Operations: map[string]server.Operation[*Service]{
		"create":            {Mode: proto.ModeNormal, Do: (*Service).create},
		"createOrRetrieve":  {Mode: proto.ModeNormal, Do: (*Service).createOrRetrieve},
		"retrieve":          {Mode: proto.ModeIdempotent, Do: (*Service).retrieve},
		"retrieveAll":       {Mode: proto.ModeIdempotent, Inline: true, Do: (*Service).retrieveAll},
		"getSliceChecksums": {Mode: proto.ModeIdempotent, Inline: true, Do: (*Service).getSliceChecksums},
		"getReplicaNode":    {Mode: proto.ModeIdempotent, Inline: true, Do: (*Service).getReplicaNode},
	},
}

func (svc *Service) create(ctx context.Context, c *server.Call) error {
	name, err := oneString(c)
	if err != nil {
		return err
	}
	// Many programs call create first, some for each event, and retrieve after TopicExists. That must work without the
	// permission to create, and while the cluster can store no change.
	switch p := permissions(c.Request); {
	case !p.Allows(access.See, name):
	case !p.Allows(access.Manage, name):
		if svc.exists(ctx, name) {
			return proto.TopicExists(name)
		}
	case svc.stillExists(ctx, name):
		c.Request.FailOver(svc.cluster.Impaired()) // this replica may lack a destroy, or the topic's new subscribers
		return proto.TopicExists(name)
	}

	if _, err := svc.propose(ctx, c.Request, fsm.CreateTopic{Name: name}); err != nil {
		return err
	}
	return svc.returnTopic(c, name)
}

func (svc *Service) createOrRetrieve(ctx context.Context, c *server.Call) error {
	name, err := oneString(c)
	if err != nil {
		return err
	}
	if err := svc.check(c.Request, access.See, name); err != nil {
		return err
	}
	if svc.cluster.View().Graph.ID(name) == 0 {
		_, err = svc.change(ctx, c.Request, fsm.CreateTopic{Name: name})
	}
	if err != nil && !errors.Is(err, topics.ErrExists) {
		return wireError(c.Request, err)
	}
	return svc.returnTopic(c, name)
}

func (svc *Service) retrieve(ctx context.Context, c *server.Call) error {
	name, err := oneString(c)
	if err != nil {
		return err
	}
	if err := svc.check(c.Request, access.See, name); err != nil {
		return err
	}
	if !svc.exists(ctx, name) {
		c.Request.FailOver(svc.cluster.Impaired())
		return proto.NoSuchTopic(name)
	}
	return svc.returnTopic(c, name)
}

// exists reports whether a topic exists. It asks the leader before it says no.
func (svc *Service) exists(ctx context.Context, name string) bool {
	if svc.config.AwaitQuorum != nil && svc.cluster.View().Graph.ID(name) == 0 {
		svc.config.AwaitQuorum(ctx)
	}
	return svc.cluster.View().Graph.ID(name) != 0 || svc.fresh(ctx).Graph.ID(name) != 0
}

// stillExists reports whether this node's replica has a topic. If there is a leader, it asks that before it says yes.
func (svc *Service) stillExists(ctx context.Context, name string) bool {
	if svc.cluster.View().Graph.ID(name) == 0 {
		return false
	}
	leader, _ := svc.leader()
	return leader == "" || svc.fresh(ctx).Graph.ID(name) != 0
}

func (svc *Service) returnTopic(c *server.Call, name string) error {
	return returnProxy(c, svc.topicProxy(svc.cluster.View(), name))
}

// resultOverhead is the size of a reply without its results: header, id, status and encapsulation header.
const resultOverhead = proto.HeaderSize + 4 + 1 + 6

// retrieveAll returns all topics with their proxies. Clients accept 1 MiB by default, so the proxies carry only as many
// endpoints as fit in that size. If even one endpoint per proxy is too much, the reply may grow to the configured
// maximum message size.
func (svc *Service) retrieveAll(_ context.Context, c *server.Call) error {
	if err := c.In.Finish(); err != nil {
		return err
	}
	v := svc.cluster.View()
	p := forClient(c.Request, svc.topicProxy(v, ""))
	v = v.VisibleTo(permissions(c.Request))
	endpoints, overhead := p.Endpoints, resultOverhead+v.Graph.Len()*len(p.AdapterID)
	n := maxEndpoints(v, endpoints, min(svc.sizeMax, proto.DefaultMaxSize)-overhead, c.In.Encoding())
	if n < 0 {
		n = min(1, maxEndpoints(v, endpoints, svc.sizeMax-overhead, c.In.Encoding()))
	}
	if n < 0 {
		return fmt.Errorf("retrieveAll: %d topics do not fit in a message of %d bytes; "+
			"retrieve them by name, or list them with: floe topics", v.Graph.Len(), svc.sizeMax)
	}
	p.Endpoints = endpoints[:n]
	c.Out = appendTopics(c.Out, v, p, c.In.Encoding())
	return nil
}

// maxEndpoints returns how many endpoints each proxy can carry if the dictionary of all topics is limited to room
// bytes. It returns -1 if not even one fits.
func maxEndpoints(v *fsm.View, endpoints []proto.Endpoint, room int, encoding proto.Version) int {
	size := dictSize(v, encoding)
	fit := -1
	if size <= room && len(endpoints) == 0 {
		return 0
	}
	for i := range endpoints {
		size += v.Graph.Len() * len(proto.AppendEndpoint(nil, &endpoints[i], encoding))
		if size > room {
			break
		}
		fit = i + 1
	}
	return fit
}

// dictSize returns an upper estimate of the size of the dictionary of all topics, excluding endpoints. It allows five
// bytes for each long size field and one spare byte per topic.
func dictSize(v *fsm.View, encoding proto.Version) int {
	empty := proto.NewProxy(proto.Identity{Name: topicPrefix, Category: v.Graph.Instance()})
	fixed := len(proto.AppendProxy(nil, &empty, encoding)) + 1
	size := 5
	for t := range v.Graph.All() {
		size += fixed + 2*len(t.Name)
		if len(t.Name)+len(topicPrefix) >= 255 {
			size += 8
		}
	}
	return size
}

func appendTopics(dst []byte, v *fsm.View, p proto.Proxy, encoding proto.Version) []byte {
	dst = proto.AppendSize(dst, v.Graph.Len())
	for t := range v.Graph.All() {
		p.Identity.Name = topicPrefix + t.Name
		dst = proto.AppendString(dst, t.Name)
		dst = proto.AppendProxy(dst, &p, encoding)
	}
	return dst
}

// getSliceChecksums returns none, as IceStorm 3.7 does.
func (svc *Service) getSliceChecksums(_ context.Context, c *server.Call) error {
	c.Out = proto.AppendStringDict(c.Out, nil)
	return c.In.Finish()
}

// oneString reads the parameters of an operation that takes a string.
func oneString(c *server.Call) (string, error) {
	s := c.In.String()
	return s, c.In.Finish()
}

// oneProxy reads the parameters of an operation that takes a proxy.
func oneProxy(c *server.Call) (proto.Proxy, error) {
	p := c.In.Proxy()
	return p, c.In.Finish()
}

// finderType implements IceStorm/Finder, through which icestormadmin finds the topic manager from just a host and port.
var finderType = &server.Interface[*Service]{
	IDs: []string{"::Ice::Object", "::IceStorm::Finder"},
	ID:  "::IceStorm::Finder",
	Operations: map[string]server.Operation[*Service]{
		"getTopicManager": {Mode: proto.ModeNormal, Inline: true, Do: (*Service).getTopicManager},
	},
}

func (svc *Service) getTopicManager(_ context.Context, c *server.Call) error {
	return returnProxy(c, svc.callProxy(svc.cluster.View(), managerName))
}
