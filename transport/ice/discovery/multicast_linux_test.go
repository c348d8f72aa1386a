package discovery

import (
	"net/netip"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/transport/ice/proto"
)

func TestMulticastUsesTheNamedInterfaces(t *testing.T) {
	needs.Root(t, "a network namespace")
	needs.Tool(t, "ip")
	runtime.LockOSThread() // the thread and its namespace end with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("sh", "-ec", `ip link add e1 type veth peer name e2; ip link add e3 type veth peer name e4
		for n in 1 2 3; do
			ip link set e$n addrgenmode none; ip address add 10.$n.0.1/24 dev e$n; ip address add fd0$n::1/64 dev e$n nodad
		done
		ip link set e1 up; ip link set e2 up; ip link show e1; ip link show e2`).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, tt := range []struct{ group, joins, sends, source string }{
		{"239.255.0.1", "", "e1", "10.1.0.1"}, {"239.255.0.1", "*", "10.2.0.1", "10.2.0.1"},
		{"239.255.0.1", "0.0.0.0", "e2", "10.2.0.1"}, {"ff15::1", "e2", "fd02::1", "fd02::1%e2"},
		{"239.255.0.1", "e3", "e3", ""}, {"ff15::1", "10.1.0.1", "10.1.0.1", ""},
	} {
		e := proto.Endpoint{Host: tt.group, Port: 4061, Interface: tt.joins}
		socket, joinErr := join(&e)
		e.Interface = tt.sends
		c := Config{Lookup: []proto.Endpoint{e}}
		sendErr := sendToAll(c.Lookup, func(source netip.Addr) []byte { return []byte(source.String()) })
		for step, err := range []error{joinErr, sendErr, c.Check()} {
			if (err != nil) != (tt.source == "") {
				t.Fatalf("%+v: step %d: %v", tt, step, err)
			}
		}
		if joinErr == nil {
			b := make([]byte, 64)
			_ = socket.SetDeadline(time.Now().Add(time.Minute))
			if n, _, err := socket.ReadFrom(b); string(b[:n]) != tt.source {
				t.Errorf("%+v: received %q, %v", tt, b[:n], err)
			}
			socket.Close()
		}
	}
}
