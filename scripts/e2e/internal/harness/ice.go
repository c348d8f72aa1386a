package harness

import (
	"fmt"
	"slices"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// WSPort is the WebSocket port of nodes that are started with `--ice-ws :10001`.
const WSPort = "10001"

// Service returns the topic service of the given nodes, with one endpoint per node.
func Service(nodes ...*floetest.Node) peers.Service {
	s := peers.Service{Manager: "IceStorm/TopicManager"}
	for _, n := range nodes {
		s.Manager += ":" + Endpoint("tcp", n.IP, floetest.IcePort)
	}
	if slices.Contains(nodes[0].Flags, "--ice-ws") {
		s.WS = "IceStorm/TopicManager:" + Endpoint("ws", nodes[0].IP, WSPort)
	}
	return s
}

// Endpoint formats an Ice endpoint.
func Endpoint(transport, ip, port string) string {
	return fmt.Sprintf("%s -h %s -p %s", transport, ip, port)
}

// DialIce connects to a node's Ice port. The connection is closed when the test ends.
func DialIce(t testing.TB, n *floetest.Node) *ice.Conn {
	t.Helper()
	conn, err := ice.Dial(n.Ice(), floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// SubscribeProxy subscribes an Ice proxy to a topic. Nothing has to listen at the proxy's endpoints.
func SubscribeProxy(t testing.TB, n *floetest.Node, topic, proxy string, qos map[string]string) {
	t.Helper()
	subscriber, err := proto.ParseProxy(proxy)
	if err != nil {
		t.Fatal(err)
	}
	conn := DialIce(t, n)
	defer conn.Close()
	id := proto.Identity{Category: "IceStorm", Name: "topic." + topic}
	if err := conn.Subscribe(id, qos, subscriber, floetest.Patience); err != nil {
		t.Fatal(err)
	}
}
