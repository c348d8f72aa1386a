package relay_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/rmr/relay"
)

// ownNames returns a host:port for every address and loopback name of this machine.
func ownNames(t testing.TB, port string, ipv6 bool) (names []string) {
	t.Helper()
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	hosts := []string{"localhost", "127.0.0.1", "127.1.2.3", "::ffff:127.0.0.1"}
	for _, a := range all {
		if ip := a.(*net.IPNet).IP; !ip.IsLinkLocalUnicast() && (ipv6 || ip.To4() != nil) {
			hosts = append(hosts, ip.String())
		}
	}
	for _, h := range hosts {
		names = append(names, net.JoinHostPort(h, port))
	}
	return names
}

func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// A node never forwards to itself, whatever name the route uses for it.
func TestNodeNeverForwardsToItself(t *testing.T) {
	needs.Loopback(t)
	loopback := func(port string) []string {
		return []string{"localhost:" + port, "[::ffff:127.0.0.1]:" + port, "127.0.0.1:0" + port}
	}
	for _, tt := range []struct {
		network, at string
		names       func(port string) []string
	}{
		{"tcp", "127.0.0.1:0", loopback},
		{"tcp4", "0.0.0.0:0", func(port string) []string { return ownNames(t, port, false) }},
		{"tcp", "[::]:0", func(port string) []string { return ownNames(t, port, true) }},
	} {
		t.Run(tt.at, func(t *testing.T) {
			log := &syncbuf.Buffer{}
			a, to := app(t)
			n := startOn(t, relay.Config{Log: hclog.New(&hclog.LoggerOptions{Output: log})}, listenAt(t, tt.network, tt.at), listenAt(t, tt.network, tt.at))
			nc := dial(t, net.JoinHostPort("127.0.0.1", portOf(n.rmr)))
			sent, lost := uint64(0), uint64(0)
			for _, name := range append(tt.names(portOf(n.rmr)), tt.names(portOf(n.rmrTopics))...) {
				n.load(t, "mse | 1 | -1 | "+name, "mse | 2 | -1 | %meid", "mse | 3 | -1 | "+name+","+to, "mse | 4 | -1 | "+name+";"+to+";topic:news", "mme_ar | "+name+" | gnb_1")
				for _, mtype := range []int32{1, 1, 2} { // the first message detects the loop
					m := text(mtype, "")
					m.MEID = []byte("gnb_1")
					write(t, nc, frame(t, m))
					sent++
					lost++
					eventually(t, name+": the message is dropped", func() bool { return n.Stats().Total.Dropped[relay.DeadEndpoint] == lost })
				}
				for _, mtype := range []int32{3, 3, 4} { // the route's other destinations still get the message
					write(t, nc, frame(t, text(mtype, "")))
					sent++
					receive(t, a)
				}
				lost++ // the looping copy of type 4
				eventually(t, name+": the looping copy is dropped", func() bool { return n.Stats().Total.Dropped[relay.DeadEndpoint] == lost })
				if logged := log.String(); strings.Count(logged, "leads back to floe, nothing is sent there: endpoint="+name+" ") != 1 || !strings.Contains(logged, "a listener of this node itself") {
					t.Errorf("%s: unexpected log:\n%s", name, logged)
				}
			}
			eventually(t, "the listener has counted all messages", func() bool { return listener(n).Received == sent })
			s := n.Stats()
			for _, l := range s.Listeners {
				if !l.Topics && l.Received != sent || l.Topics && l.Received != 0 {
					t.Errorf("%+v, want %d messages", l, sent)
				}
			}
			if s.Total.Lost() != lost {
				t.Errorf("%d lost, want %d", s.Total.Lost(), lost)
			}
			balanced(t, s)
		})
	}
}

// member returns the op that adds a node. The node's advertised RMR address does not resolve.
func member(id, peer string, bound ...string) fsm.Op {
	return fsm.SetMember{Member: fsm.Member{ID: id, Addresses: map[string][]string{
		"peer": {peer}, "rmr": {id + ".invalid:4560"}, relay.BoundListener: bound,
	}}}
}

// Two nodes do not bounce a message between them, even if the routes use names other than the advertised ones.
func TestMessagesDoNotLoopBetweenNodes(t *testing.T) {
	memnet.Test(t, testMessagesDoNotLoopBetweenNodes)
}

func testMessagesDoNotLoopBetweenNodes(t *testing.T) {
	one, two := start(t, relay.Config{}), startOn(t, relay.Config{}, listenAt(t, "tcp4", "0.0.0.0:0"), listen(t))
	for _, n := range []*node{one, two} {
		n.group.apply(member("n1", "127.0.0.1:7400", one.rmr, one.rmrTopics))
		n.group.apply(member("n2", "127.0.0.1:7401", two.rmr, two.rmrTopics))
		n.load(t, "mse | 1 | -1 | localhost:"+portOf(one.rmr)+",localhost:"+portOf(two.rmr), "mse | 2 | -1 | localhost:"+portOf(two.rmrTopics))
	}
	const each = 10
	nc := dial(t, one.rmr)
	for i := range uint64(each) {
		for j, mtype := range []int32{1, 2} {
			write(t, nc, frame(t, text(mtype, "")))
			eventually(t, "the message is dropped", func() bool { return one.Stats().Total.Dropped[relay.DeadEndpoint] == 2*i+uint64(j)+1 })
		}
	}
	eventually(t, "n1 got all", func() bool { return listener(one).Received == 2*each })
	for _, l := range two.Stats().Listeners {
		if l.Received != 0 {
			t.Errorf("n2 got %+v", l)
		}
	}
}

// An application gets messages even if a node on another machine has the same address. It gets none while a node on
// this machine has that address, and gets them again once that node is removed.
func TestRemoteNodeAddressIsNotALoop(t *testing.T) { memnet.Test(t, testRemoteNodeAddressIsNotALoop) }

func testRemoteNodeAddressIsNotALoop(t *testing.T) {
	a, to := app(t)
	n := start(t, relay.Config{Backoff: 40 * time.Millisecond})
	n.group.apply(member("n2", "198.51.100.1:7400", to, "[::]:"+portOf(to)))
	n.load(t, "mse | 1 | -1 | "+"localhost:"+portOf(to))
	arrives := func(payload string) {
		t.Helper()
		eventually(t, "the endpoint is in use", func() bool { return n.PassedOver("localhost:"+portOf(to)) == "" })
		if err := n.Send(new(text(1, payload))); err != nil {
			t.Fatal(err)
		}
		if r := receive(t, a); string(r.Payload) != payload {
			t.Errorf("got %q, want %q", r.Payload, payload)
		}
	}
	dead := func() bool {
		s := n.Stats().Endpoints
		return len(s) == 1 && !s[0].Connected && strings.Contains(s[0].LastError, "a listener of node n3 itself")
	}
	arrives("elsewhere")
	n.group.apply(member("n3", "127.0.0.1:7400", to))
	eventually(t, "the connection to the node is closed", dead)
	n.group.apply(fsm.DropMember{ID: "n3"})
	arrives("a node no more")
}
