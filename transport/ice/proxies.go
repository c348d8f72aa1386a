package ice

import (
	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
)

// callProxy returns a proxy with the cluster's endpoints for an object of the TopicManager adapter.
func (f *Face) callProxy(v *fsm.View, name string) proto.Proxy {
	return f.config.Manager.proxy(proto.Identity{Name: name, Category: v.Graph.Instance()}, f.addressesIn(v).stream)
}

// eventProxy returns a proxy with the cluster's endpoints for an object that receives events.
func (f *Face) eventProxy(v *fsm.View, name string) proto.Proxy {
	return f.config.Publish.proxy(proto.Identity{Name: name, Category: v.Graph.Instance()}, f.addressesIn(v).all)
}

func (f *Face) topicProxy(v *fsm.View, name string) proto.Proxy {
	return f.callProxy(v, topicPrefix+name)
}

func (f *Face) publisherProxy(v *fsm.View, name string) proto.Proxy {
	return f.eventProxy(v, name+publishSuffix)
}

func (f *Face) linkProxy(v *fsm.View, name string) proto.Proxy {
	return f.eventProxy(v, name+linkSuffix)
}

func (f *Face) privateProxy(v *fsm.View, name string, subscriber topics.Identity) proto.Proxy {
	return f.eventProxy(v, topicPrefix+name+privateInfix+proto.Identity(subscriber).String())
}

// marshal encodes a proxy for the replicated state.
func marshal(p *proto.Proxy) []byte { return proto.AppendProxy(nil, p, proto.Encoding11) }

// unmarshal reverses marshal. It returns the null proxy for invalid input.
func unmarshal(b []byte) proto.Proxy {
	d := proto.NewDecoder(b, proto.Encoding11)
	return d.Proxy()
}
