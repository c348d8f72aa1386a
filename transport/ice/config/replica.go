package config

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"floe/transport/ice/proto"
)

func (s *scope) planReplica(out *Service) {
	if out.Manager.Registration.ID == "" {
		out.Manager.Replicated = s.endpoints(s.prefix + "ReplicatedTopicManagerEndpoints")
		out.Publish.Replicated = s.endpoints(s.prefix + "ReplicatedPublishEndpoints")
	}
	nodes := s.under(s.prefix + "Nodes.")
	r := &Replica{ID: s.number(s.prefix+"NodeId", -1)}
	r.From = append([]*Entry{s.own("NodeId"), s.own("Node.Endpoints"), s.own("Node.AdapterId")}, nodes...)
	if r.ID < 0 || out.Transient != nil {
		for _, e := range r.From {
			e.Caution(Irrelevant, "as in IceStorm, a service that is transient or has no NodeId is not replicated")
		}
		return
	}
	r.From = append(r.From, s.under(s.prefix+"Replicated")...)
	r.Node, out.Replica = s.adapter(s.prefix+"Node"), r
	r.Problem = s.findPeers(r, nodes, out.Manager.Registration.ID)
}

// findPeers fills in the peers of r, or returns the reason why the replicas cannot form a cluster.
func (s *scope) findPeers(r *Replica, nodes []*Entry, managerID string) (problem string) {
	listeners := slices.DeleteFunc(r.Node.Endpoints, func(e Endpoint) bool { return e.Type == proto.EndpointUDP })
	if len(listeners) == 0 {
		return s.prefix + "Node.Endpoints is missing"
	}
	listener := s.listedEndpoint(r.ID, listeners)
	r.Node.Endpoints = []Endpoint{listener}
	if len(listeners) > 1 {
		r.Node.From.Caution(Honoured, "only one endpoint is used: %s", listener.String())
	}
	if len(nodes) == 0 {
		if _, plugin := s.discoveryPlugin(); plugin == "IceDiscovery." {
			return "IceDiscovery cannot list the replicas: set " + s.prefix + "Nodes.N"
		}
		if id := r.Node.Registration.ID; id == "" || id != NodeAdapterID(managerID) {
			return "a replica needs " + s.prefix + "Nodes.N, or the IceGrid adapter ids NAME.TopicManager and NAME.Node"
		}
		return ""
	}
	for _, e := range nodes {
		p := s.proxy(e.Name)
		i := slices.IndexFunc(p.Endpoints, func(e proto.Endpoint) bool { return e.Type == listener.Type && e.Port != 0 })
		switch {
		case p.AdapterID != "":
			r.PeerAdapters = append(r.PeerAdapters, p.AdapterID)
		case i < 0:
			return e.Name + " needs an endpoint with a port and the protocol of " + r.Node.From.Name
		default:
			if ip := listener.IP; e == s.own("Nodes."+strconv.Itoa(r.ID)) && (!ip.IsValid() || ip.IsUnspecified()) {
				r.ListedHost = p.Endpoints[i].Host
				r.ListedIP, _, _ = s.resolve(r.ListedHost) // the name may appear only after the start
			}
			r.Peers = append(r.Peers, net.JoinHostPort(cmp.Or(p.Endpoints[i].Host, "127.0.0.1"), strconv.Itoa(int(p.Endpoints[i].Port))))
		}
	}
	if self := "Nodes." + strconv.Itoa(r.ID); s.own(self) == nil {
		return s.prefix + self + " is missing"
	}
	if len(nodes) < MinReplicas {
		return "replication requires at least 3 nodes"
	}
	return ""
}

// listedEndpoint returns the first of a replica's listeners that its entry in Nodes.N leads to, or else the first.
func (s *scope) listedEndpoint(id int, listeners []Endpoint) Endpoint {
	if len(listeners) == 1 {
		return listeners[0]
	}
	listed := s.proxy(s.prefix + "Nodes." + strconv.Itoa(id)).Endpoints
	for _, l := range listeners {
		for _, e := range listed {
			if e.Type != l.Type || e.Port != l.Port {
				continue
			}
			ip, others, _ := s.resolve(cmp.Or(e.Host, "127.0.0.1")) // a name that does not resolve is no match
			if !l.IP.IsValid() || l.IP.IsUnspecified() || l.IP == ip || slices.Contains(others, l.IP) {
				return l
			}
		}
	}
	return listeners[0]
}

// MinReplicas is the size of the smallest replicated service, as in IceStorm.
const MinReplicas = 3

// NodeAdapterID derives the IceGrid id of a replica's Node adapter from the id of its TopicManager adapter.
func NodeAdapterID(managerID string) string {
	return strings.Replace(managerID, ".TopicManager", ".Node", 1)
}
