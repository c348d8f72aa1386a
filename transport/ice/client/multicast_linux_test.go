package client

import (
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// multicastEnv is set when the test binary runs in its own network namespace.
const multicastEnv = "FLOE_TEST_MULTICAST"

// The test runs in a network namespace, because the host's loopback interface may not carry multicast.
func TestMulticastSubscribers(t *testing.T) {
	if os.Getenv(multicastEnv) != "" {
		multicastSubscribers(t)
		return
	}
	options := "-n"
	if os.Geteuid() != 0 {
		options = "-rn"
	}
	unshare := needs.Tool(t, "unshare")
	needs.Tool(t, "ip")
	if err := exec.Command(unshare, options, "true").Run(); err != nil {
		needs.Missing(t, "permission to create a network namespace")
	}
	cmd := exec.CommandContext(t.Context(), unshare, options, "sh", "-c",
		`PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && ip route add 239.0.0.0/8 dev lo && exec "$@"`, "sh",
		os.Args[0], "-test.run", "^TestMulticastSubscribers$", "-test.v")
	cmd.Env = append(os.Environ(), multicastEnv+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("in a namespace: %v\n%s", err, out)
	}
}

// multicastSubscribers joins a multicast group with two sockets, and subscribes the group for single and for batched
// datagrams.
func multicastSubscribers(t *testing.T) {
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	group := &net.UDPAddr{IP: net.IPv4(239, 1, 2, 3), Port: 17000}
	members := make([]*net.UDPConn, 2)
	for i := range members {
		if members[i], err = net.ListenMulticastUDP("udp4", lo, group); err != nil {
			t.Fatal(err)
		}
		defer members[i].Close()
	}
	st := newFixture(t, Config{FlushInterval: 10 * time.Millisecond}, delivery.Config{})
	endpoint := proto.Endpoint{Type: proto.EndpointUDP, Host: group.IP.String(), Port: int32(group.Port)}
	st.group.subscribe("single", proxyTo(proto.Datagram, endpoint))
	st.group.subscribe("batch", proxyTo(proto.BatchDatagram, endpoint))
	st.publish("a", "b")
	for i, member := range members {
		got := datagrams(t, member, 4)
		if want := []string{"batch/a", "batch/b", "single/a", "single/b"}; !slices.Equal(got, want) {
			t.Errorf("member %d got %v, want %v", i, got, want)
		}
	}
}

// datagrams reads n events and returns them sorted, in the form subscriber/operation.
func datagrams(t *testing.T, from *net.UDPConn, n int) []string {
	t.Helper()
	from.SetReadDeadline(time.Now().Add(time.Minute))
	var got []string
	for buf := make([]byte, maxDatagram); len(got) < n; {
		size, err := from.Read(buf)
		if err != nil {
			t.Fatalf("after %v: %v", got, err)
		}
		if _, err := proto.ParseHeader(buf[:size], maxDatagram); err != nil {
			t.Fatal(err)
		}
		for _, r := range parts(t, buf[:size]) {
			got = append(got, r.Identity.Name+"/"+string(r.Operation))
		}
	}
	slices.Sort(got)
	return got
}
