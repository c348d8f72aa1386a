package backup

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/transport/ice/proto"
)

// replicaNode is a topic manager that returns this proxy from getReplicaNode.
type replicaNode proto.Proxy

func (n *replicaNode) Call(context.Context, *proto.Proxy, string, byte, proto.Context, []byte) (proto.Reply, error) {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	b = proto.AppendProxy(b, (*proto.Proxy)(n), proto.Encoding11)
	return proto.Reply{Encaps: proto.EndEncapsulation(b, start)}, nil
}

func TestBridgeCallsTheGivenAddressAndLinksToItsHost(t *testing.T) {
	at := func(hosts ...string) proto.Proxy {
		p := proto.NewProxy(proto.Identity{Name: "object"})
		for _, host := range hosts {
			p.Endpoints = append(p.Endpoints, proto.Endpoint{Type: proto.EndpointTCP, Host: host, Port: 10000})
		}
		return p
	}
	published := at("127.0.0.1", "127.0.0.2")

	for name, tt := range map[string]struct{ given, node, stored proto.Proxy }{
		"a published address": {given: at("127.0.0.2"), stored: at("127.0.0.2")},
		"a host name":         {given: at("localhost"), stored: at("127.0.0.1")},
		"a tunnel":            {given: at("127.0.0.3"), stored: published},
		"one of the replicas": {given: at("127.0.0.2"), node: at("127.0.0.2"), stored: published},
	} {
		got := newStormAddress(t.Context(), (*replicaNode)(&tt.node), &tt.given).end(published)
		want := bridgeEnd{published: published, called: tt.given, stored: tt.stored}
		if diff := cmp.Diff(want, got, cmp.AllowUnexported(bridgeEnd{})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
