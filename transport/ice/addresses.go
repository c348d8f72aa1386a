package ice

import (
	"fmt"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// maxNodes is the maximum number of nodes whose endpoints a proxy lists.
const maxNodes = 5

// addresses caches the endpoints of the cluster's nodes, as computed from one view.
type addresses struct {
	// members, servers and count identify the view's lists by first element and length, to detect a stale cache.
	members *fsm.Member
	servers *fsm.Server
	count   [2]int

	// stream holds the endpoints for calls, and all holds those for events. This node's come first, followed by those
	// of other voters.
	stream, all []proto.Endpoint
	// voters holds each voter's stream endpoints, and ofNodes the address of every endpoint in the cluster.
	voters  []nodeEndpoints
	ofNodes map[hostPort]bool
}

type nodeEndpoints struct {
	id        string
	endpoints []proto.Endpoint
}

// hostPort is the key by which an endpoint is recognized as belonging to this cluster.
type hostPort struct {
	host string
	port int32
}

// addressesIn returns the addresses in v. They are recomputed only when the members or servers change.
func (svc *Service) addressesIn(v *fsm.View) *addresses {
	if a := svc.addresses.Load(); a != nil && a.current(v) {
		return a
	}
	a := svc.compile(v)
	svc.addresses.Store(a)
	return a
}

func (a *addresses) current(v *fsm.View) bool {
	return a.members == first(v.Members) && a.servers == first(v.Servers) &&
		a.count == [2]int{len(v.Members), len(v.Servers)}
}

func first[E any](s []E) *E {
	if len(s) == 0 {
		return nil
	}
	return &s[0]
}

func (svc *Service) compile(v *fsm.View) *addresses {
	a := &addresses{
		members: first(v.Members),
		servers: first(v.Servers),
		count:   [2]int{len(v.Members), len(v.Servers)},
		stream:  streams(svc.own),
		all:     slices.Clone(svc.ownEvents),
		ofNodes: make(map[hostPort]bool),
	}
	a.addOwn(slices.Concat(svc.own, svc.ownEvents, svc.config.Manager.Replicated, svc.config.Publish.Replicated))
	nodes := 1
	for _, m := range v.Members {
		a.addOwn(svc.endpointsOf(v, m.ID))
		a.addOwn(svc.eventEndpointsOf(v, m.ID))
	}
	for _, id := range svc.ring(v) {
		endpoints := svc.endpointsOf(v, id)
		a.voters = append(a.voters, nodeEndpoints{id, streams(endpoints)})
		if id != svc.config.Node && len(endpoints) > 0 && nodes < maxNodes {
			a.stream = append(a.stream, streams(endpoints)...)
			a.all = append(a.all, svc.eventEndpointsOf(v, id)...)
			nodes++
		}
	}
	return a
}

func (a *addresses) addOwn(endpoints []proto.Endpoint) {
	for _, e := range endpoints {
		a.ofNodes[hostPort{e.Host, e.Port}] = true
	}
}

// ring returns this node, whether it is a voter or not, followed by the other voters in cyclic order of their ids. The
// nodes of a large cluster therefore advertise different subsets.
func (svc *Service) ring(v *fsm.View) []string {
	ids := []string{svc.config.Node}
	var before []string
	for _, s := range v.Servers {
		switch {
		case !s.Voter || s.ID == svc.config.Node:
		case s.ID < svc.config.Node:
			before = append(before, s.ID)
		default:
			ids = append(ids, s.ID)
		}
	}
	return append(ids, before...)
}

// endpointsOf returns a node's endpoints. It returns nil if they cannot be parsed, which can happen when that node runs
// a newer release.
func (svc *Service) endpointsOf(v *fsm.View, id string) []proto.Endpoint {
	if id == svc.config.Node {
		return svc.own
	}
	m, _ := v.Member(id)
	return svc.parseRecorded(id, m.Addresses["ice"])
}

// eventEndpointsOf is like endpointsOf, but for the objects that receive events.
func (svc *Service) eventEndpointsOf(v *fsm.View, id string) []proto.Endpoint {
	if id == svc.config.Node {
		return svc.ownEvents
	}
	m, _ := v.Member(id)
	return svc.parseRecorded(id, EventEndpoints(m))
}

func (svc *Service) parseRecorded(id string, list []string) []proto.Endpoint {
	endpoints, err := parseEndpoints(list)
	if err != nil {
		svc.log.Debug("cannot parse another node's endpoints", "node", id, "error", err)
		return nil
	}
	return endpoints
}

func parseEndpoints(list []string) ([]proto.Endpoint, error) {
	var out []proto.Endpoint
	for _, s := range list {
		e, err := proto.ParseEndpoints(s)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", s, err)
		}
		out = append(out, e...)
	}
	return out, nil
}

// streams returns the endpoints other than UDP, which twoway calls cannot use.
func streams(endpoints []proto.Endpoint) []proto.Endpoint {
	var out []proto.Endpoint
	for _, e := range endpoints {
		if e.Type != proto.EndpointUDP {
			out = append(out, e)
		}
	}
	return out
}

// forClient returns a proxy of this cluster as the client of r gets it. Ice prefers plaintext whenever it connects, so a
// client that must stay on TLS gets no tcp or ws endpoint. Ice uses udp only on request.
func forClient(r *server.Request, p proto.Proxy) proto.Proxy {
	if r.StaysSecure() {
		p.Endpoints = slices.DeleteFunc(slices.Clone(p.Endpoints), func(e proto.Endpoint) bool {
			return e.Type == proto.EndpointTCP || e.Type == proto.EndpointWS
		})
	}
	return p
}

// returnProxy returns a proxy of this cluster from a call, whose parameters must all have been read.
func returnProxy(c *server.Call, p proto.Proxy) error {
	p = forClient(c.Request, p)
	c.Out = proto.AppendProxy(c.Out, &p, c.In.Encoding())
	return c.In.Finish()
}

// ours reports whether any of the endpoints belongs to a node of this cluster.
func (a *addresses) ours(endpoints []proto.Endpoint) bool {
	return slices.ContainsFunc(endpoints, func(e proto.Endpoint) bool {
		return !e.Opaque() && a.ofNodes[hostPort{e.Host, e.Port}]
	})
}

// allOurs reports whether each of the endpoints belongs to a node of this cluster.
func (a *addresses) allOurs(endpoints []proto.Endpoint) bool {
	return !slices.ContainsFunc(endpoints, func(e proto.Endpoint) bool { return !a.ofNodes[hostPort{e.Host, e.Port}] })
}

// callProxy returns a proxy with the cluster's endpoints for an object of the TopicManager adapter.
func (svc *Service) callProxy(v *fsm.View, name string) proto.Proxy {
	return svc.config.Manager.proxy(proto.Identity{Name: name, Category: v.Graph.Instance()}, svc.addressesIn(v).stream)
}

// eventProxy returns a proxy with the cluster's endpoints for an object that receives events.
func (svc *Service) eventProxy(v *fsm.View, name string) proto.Proxy {
	return svc.config.Publish.proxy(proto.Identity{Name: name, Category: v.Graph.Instance()}, svc.addressesIn(v).all)
}

func (svc *Service) topicProxy(v *fsm.View, name string) proto.Proxy {
	return svc.callProxy(v, topicPrefix+name)
}

func (svc *Service) publisherProxy(v *fsm.View, name string) proto.Proxy {
	return svc.eventProxy(v, name+publishSuffix)
}

func (svc *Service) linkProxy(v *fsm.View, name string) proto.Proxy {
	return svc.eventProxy(v, name+linkSuffix)
}

func (svc *Service) privateProxy(v *fsm.View, name string, subscriber topics.Identity) proto.Proxy {
	return svc.eventProxy(v, topicPrefix+name+privateInfix+proto.Identity(subscriber).String())
}

// marshal encodes a proxy for the replicated state.
func marshal(p *proto.Proxy) []byte { return proto.AppendProxy(nil, p, proto.Encoding11) }

// unmarshal reverses marshal. It returns the null proxy for invalid input.
func unmarshal(b []byte) proto.Proxy {
	d := proto.NewDecoder(b, proto.Encoding11)
	return d.Proxy()
}
