package client

import (
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// peerPorts is a fake [PeerPorts] whose handshake exchanges nothing.
type peerPorts struct {
	addresses         []string
	accepts, distrust atomic.Bool
}

func (p *peerPorts) AcceptsLinks(string) bool      { return p.accepts.Load() }
func (p *peerPorts) LinkAddresses(string) []string { return p.addresses }

func (p *peerPorts) OpenLink(tcp net.Conn, _, _ string) (net.Conn, error) {
	if p.distrust.Load() {
		return nil, errors.New("bad certificate")
	}
	return tcp, nil
}

func TestLinkLeavesOpenIceConnectionForPeerPortAndNeverReturns(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		icePort, peerPort := asTopic(newServer(t)), asTopic(newServer(t))
		ports := &peerPorts{addresses: []string{"no port", peerPort.address()}}
		known := &clusters{nodes: []proto.Endpoint{icePort.endpoint()}}
		st := newFixture(t, Config{Clusters: known, PeerPorts: ports}, delivery.Config{})
		st.group.linkTo(otherCluster)
		st.publish("a")
		eventually(t, "the event is delivered", func() bool { return st.receiver().Delivered == 1 })

		ports.accepts.Store(true)
		ports.distrust.Store(true)
		st.publish("b")
		eventually(t, "the link is down", func() bool { return st.receiver().State == "retrying" })
		ports.distrust.Store(false)
		eventually(t, "the event is delivered", func() bool { return st.receiver().Delivered == 2 })
		wantEqual(t, icePort.events(), []string{"a"})
		wantEqual(t, peerPort.events(), []string{"b"})
	})
}

func TestPreferNodeMatchesHostIfPortDiffers(t *testing.T) {
	for hostPort, want := range map[string]string{"": "a:1", "c:1": "a:1", "b:2": "b:2", "b:10000": "b:1"} {
		list := []address{{host: "a", port: 1}, {host: "b", port: 1}, {host: "b", port: 2}}
		if preferNode(list, hostPort); list[0].hostPort() != want {
			t.Errorf("preferNode(%q) put %s first, want %s", hostPort, list[0].hostPort(), want)
		}
	}
}

func TestEncryptsOnlyIfNoPlaintextEndpointIsUsable(t *testing.T) {
	for _, tt := range []struct {
		proxy            string
		secureOnly, want bool
	}{
		{"x:ssl -h a -p 1:wss -h a -p 2", false, true},
		{"x:ssl -h a -p 1:tcp -h a -p 2", false, false},
		{"x:ssl -h a -p 1:tcp -h a -p 2", true, true},
		{"x", false, false},
	} {
		p, err := proto.ParseProxy(tt.proxy)
		c := &Client{config: Config{Selection: Selection{SecureOnly: tt.secureOnly}}}
		if got := c.Encrypts(&p); err != nil || got != tt.want {
			t.Errorf("%+v: got %t, %v", tt, got, err)
		}
	}
}

func TestUnreachableNodeNamesTheIceFlagsOnlyIfTheLinkUsesTheIcePort(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		memnet.Test(t, func(t *testing.T) {
			s := asTopic(newServer(t))
			ports := &peerPorts{addresses: []string{s.address()}}
			ports.accepts.Store(encrypted)
			st := newFixture(t, Config{Clusters: &clusters{nodes: []proto.Endpoint{s.endpoint()}}, PeerPorts: ports}, delivery.Config{})
			st.group.linkTo(otherCluster)
			st.publish("a")
			eventually(t, "the event is delivered", func() bool { return st.receiver().Delivered == 1 })
			s.stop()
			st.publish("b")
			time.Sleep(10 * time.Second)
			if got := st.receiver().LastError; got == "" || strings.Contains(got, "--ice-published") == encrypted {
				t.Errorf("encrypted = %t: last error %q", encrypted, got)
			}
		})
	}
}

func TestMaxTailLeavesRoomForTheLongestPeerTargetUntilConnected(t *testing.T) {
	id := strings.Repeat("c", 32)
	maxTail := func(cluster string, target []byte) int {
		l := &link{remote: topics.Remote{Cluster: cluster}}
		l.client = &Client{config: Config{MessageSizeMax: 1 << 20}}
		l.target = target
		return l.MaxTail()
	}
	wantEqual(t, maxTail("", nil)-maxTail(id, nil), len(id+"9007199254740991"))
	wantEqual(t, maxTail(id, []byte("short")), maxTail("", []byte("short")))
}
