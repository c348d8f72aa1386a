package client

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// witness is a fake [Clusters] that reports one address as down, and cannot tell about the others.
type witness struct {
	Clusters
	down      string
	delay     time.Duration
	inquiries atomic.Int32
}

func (*witness) GatewayAddresses(string) []string { return []string{"gateway:1"} }

func (w *witness) Receives(ctx context.Context, _, hostPort string) (receives, known bool) {
	w.inquiries.Add(1)
	select {
	case <-time.After(w.delay):
	case <-ctx.Done():
	}
	return false, hostPort == w.down
}

func TestInquiryFailsOnlyAConnectionThatDependsOnANodeThatIsDown(t *testing.T) {
	peerPort := func(host string) address { return address{kind: endpointPeer, host: host, port: 1} }
	for name, tt := range map[string]struct {
		to        address
		via, down string
		want      error
	}{
		"Ice port":             {address{host: "node", port: 1}, "", "node:1", errReceiverDown},
		"gateway":              {peerPort("gateway"), "", "gateway:1", errReceiverDown},
		"shared address":       {peerPort("balancer"), "", "balancer:1", nil},
		"no relay":             {peerPort("gateway"), "", "", nil},
		"node behind a relay":  {peerPort("node"), "relay:1", "node:1", errReceiverDown},
		"relay":                {peerPort("node"), "relay:1", "relay:1", errRelayDown},
		"another node is down": {peerPort("node"), "relay:1", "other:1", nil},
	} {
		client := &Client{ctx: t.Context(), config: Config{Clusters: &witness{down: tt.down}}}
		c := &conn{client: client, address: tt.to, via: tt.via}
		if err := c.inquire("1234"); err != tt.want {
			t.Errorf("%s: %v, want %v", name, err, tt.want)
		}
	}
}

func TestLateReplyStartsOneInquiryAtATime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t))
		s.set(always(holdReply))
		w := &witness{Clusters: &clusters{nodes: []proto.Endpoint{s.endpoint()}}, delay: time.Minute}
		st := newFixture(t, Config{Clusters: w}, delivery.Config{})
		st.group.linkTo(otherCluster)
		st.publish("a")
		time.Sleep(inquireAfter - time.Millisecond)
		wantEqual(t, w.inquiries.Load(), int32(0))
		time.Sleep(20 * time.Second)
		wantEqual(t, w.inquiries.Load(), int32(1))
	})
}
