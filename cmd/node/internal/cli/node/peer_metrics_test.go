package node

import (
	"io"
	"net"
	"regexp"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/scrape"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	rmr "floe/transport/rmr/proto"
)

// connectFrom connects from the local address ip. The connection is closed when the test ends.
func connectFrom(t *testing.T, ip, at string) net.Conn {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	c, err := dialer.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Every listener counts connections and bytes by peer address, and those counts add up to the listener's total.
func TestMetricsCountConnectionsByPeer(t *testing.T) {
	needs.Loopback(t)
	r, address := clitest.StartNode(t, "--ice-ws", "127.0.0.1:0", "--nbi", "127.0.0.1:0", "--metrics", "127.0.0.1:0")
	listeners, open := map[string]string{}, []net.Conn{}
	for _, m := range regexp.MustCompile(`listening for (\S+) +(\S+)`).FindAllStringSubmatch(r.Out.String(), -1) {
		name := m[1]
		switch name {
		case "ice":
			name = "tcp"
		case "ice-ws":
			name = "ws"
		case "metrics":
			name = "http" // both listeners share one HTTP server
		}
		listeners[m[2]] = name
	}
	want := map[string]float64{}
	for at, name := range listeners {
		for _, ip := range []string{"127.0.0.2", "127.0.0.2", "127.0.0.3"} {
			open = append(open, connectFrom(t, ip, at))
			want[name+" "+ip]++
		}
	}
	if len(want) != 2*8 {
		t.Fatalf("the listeners are %v", listeners)
	}
	has := func(name string, want map[string]float64) bool {
		now := scrapeNode(t, address)
		sums := map[string]float64{}
		for _, m := range now["floe_connections_open"].GetMetric() {
			sums[scrape.Labels(m)["listener"]] += scrape.Value(m)
		}
		all := true
		for _, m := range now["floe_connections"].GetMetric() {
			l := scrape.Labels(m)["listener"]
			all = all && (l == "udp" || sums[l] == scrape.Value(m))
		}
		for _, listener := range listeners {
			for _, ip := range []string{"127.0.0.2", "127.0.0.3"} {
				all = all && now.Of(name, "listener", listener, "peer", ip) == want[listener+" "+ip]
			}
		}
		return all
	}
	clitest.WaitFor(t, func() bool { return has("floe_connections_open", want) })

	message, err := rmr.Append(nil, &rmr.Message{Type: 1, SubID: -1, Src: []byte("me:1"), Payload: []byte("x")})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range open {
		switch listeners[c.RemoteAddr().String()] {
		case "rmr":
			if _, err := c.Write(message); err != nil {
				t.Fatal(err)
			}
		case "tcp":
			if _, err := io.ReadFull(c, make([]byte, proto.HeaderSize)); err != nil {
				t.Fatal(err)
			}
		}
	}
	clitest.WaitFor(t, func() bool {
		now := scrapeNode(t, address)
		return now.Of("floe_connections_received_bytes_total", "listener", "rmr", "peer", "127.0.0.2") == float64(2*len(message)) &&
			now.Of("floe_connections_sent_bytes_total", "listener", "tcp", "peer", "127.0.0.2") == 2*proto.HeaderSize
	})
	checkStatusByPeer(t, address)

	for _, c := range open {
		c.Close()
	}
	clitest.WaitFor(t, func() bool { return has("floe_connections_open", nil) && has("floe_connections_accepted_total", want) })
}

// checkStatusByPeer checks that floe status reports the two Ice connections from 127.0.0.2.
func checkStatusByPeer(t *testing.T, address string) {
	t.Helper()
	st := clitest.StatusOf(t, address)
	for _, p := range st.Nodes[0].Peers {
		if p == (api.PeerConnections{Listener: "tcp", Peer: "127.0.0.2", Open: 2, Accepted: 2, Sent: 2 * proto.HeaderSize}) {
			return
		}
	}
	t.Errorf("got %+v", st.Nodes[0].Peers)
}
