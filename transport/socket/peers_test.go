package socket_test

import (
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/transport/socket"
)

// address returns a distinct address for each i below 65536.
func address(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }

// total adds up all peers.
func total(all []socket.PeerTraffic) (t socket.Traffic) {
	for _, p := range all {
		t.Open += p.Open
		t.Accepted += p.Accepted
		t.Received += p.Received
		t.Sent += p.Sent
	}
	return t
}

// trafficOf returns the counters of one peer, and whether it is listed.
func trafficOf(all []socket.PeerTraffic, peer netip.Addr) (socket.Traffic, bool) {
	for _, p := range all {
		if p.Peer == peer {
			return p.Traffic, true
		}
	}
	return socket.Traffic{}, false
}

// Addresses beyond MaxPeers share one entry. When a tracked address is forgotten, the one with the most connections
// takes its slot, and that address's earlier traffic stays in the shared entry.
func TestPeersBeyondLimitShareOneEntry(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var p socket.Peers
		var first []*socket.Counted
		for i := range socket.MaxPeers {
			c := p.Enter(address(i))
			c.Carry(10, 1)
			first = append(first, c)
		}
		few, many := address(1000), address(2000)
		for _, a := range []netip.Addr{few, many, many} {
			p.Enter(a).Carry(100, 7)
		}
		all := p.Figures()
		want := socket.Traffic{Open: socket.MaxPeers + 3, Accepted: socket.MaxPeers + 3, Received: socket.MaxPeers*10 + 300, Sent: socket.MaxPeers + 21}
		if got := total(all); len(all) != socket.MaxPeers+1 || got != want {
			t.Errorf("%d peers with %+v, want %+v", len(all), got, want)
		}
		if got, _ := trafficOf(all, netip.Addr{}); got != (socket.Traffic{Open: 3, Accepted: 3, Received: 300, Sent: 21}) {
			t.Errorf("shared entry = %+v", got)
		}

		first[5].Close()
		want.Open--
		time.Sleep(socket.ForgetAfter - time.Second)
		if got, ok := trafficOf(p.Figures(), address(5)); !ok || got != (socket.Traffic{Accepted: 1, Received: 10, Sent: 1}) {
			t.Errorf("recently disconnected peer = %+v", got)
		}
		time.Sleep(time.Second)
		all = p.Figures()
		if _, ok := trafficOf(all, address(5)); ok || len(all) != socket.MaxPeers+1 || total(all) != want {
			t.Errorf("expired peer listed = %v, %d peers with %+v, want %+v", ok, len(all), total(all), want)
		}
		if got, _ := trafficOf(all, many); got != (socket.Traffic{Open: 2}) {
			t.Errorf("promoted peer = %+v", got)
		}
		if got, _ := trafficOf(all, netip.Addr{}); got != (socket.Traffic{Open: 1, Accepted: 4, Received: 310, Sent: 22}) {
			t.Errorf("shared entry = %+v", got)
		}
	})
}

// The sum over all peers never decreases, and finally equals the real traffic, including bytes that raced with Close.
func TestTotalTrafficNeverDecreases(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var p socket.Peers
		var accepted, received, sent atomic.Uint64
		var load sync.WaitGroup
		for seed := range 64 {
			load.Go(func() {
				r := rand.New(rand.NewPCG(uint64(seed), 1))
				for range 100 {
					c := p.Enter(address(r.IntN(2 * socket.MaxPeers)))
					accepted.Add(1)
					time.Sleep(time.Duration(r.Int64N(int64(time.Minute))))
					var carrying sync.WaitGroup
					for range r.IntN(4) {
						in, out := r.IntN(100), r.IntN(100)
						received.Add(uint64(in))
						sent.Add(uint64(out))
						carrying.Go(func() { c.Carry(in, out) })
					}
					c.Close()
					carrying.Wait()
				}
			})
		}
		done := make(chan struct{})
		go func() { load.Wait(); close(done) }()
		var last socket.Traffic
		for running := true; running; {
			select {
			case <-done:
				running = false
			case <-time.After(7 * time.Second):
			}
			all := p.Figures()
			now := total(all)
			if len(all) > socket.MaxPeers+1 {
				t.Errorf("%d peers", len(all))
			}
			if now.Accepted < last.Accepted || now.Received < last.Received || now.Sent < last.Sent {
				t.Errorf("totals fell from %+v to %+v", last, now)
			}
			last = now
		}
		want := socket.Traffic{Accepted: accepted.Load(), Received: received.Load(), Sent: sent.Load()}
		if last != want {
			t.Errorf("final totals = %+v, want %+v", last, want)
		}
		time.Sleep(socket.ForgetAfter)
		if all := p.Figures(); len(all) != 1 || all[0].Peer.IsValid() || all[0].Traffic != want {
			t.Errorf("entries after expiry = %+v, want only a shared entry of %+v", all, want)
		}
	})
}

// connectFrom dials l from a local address, and returns both ends.
func connectFrom(t *testing.T, l net.Listener, ip string) (near, far net.Conn) {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}
	far, err := dialer.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	near, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close(); far.Close() })
	return near, far
}

// Every read and write method counts its bytes exactly, under the remote IP address without the port.
func TestAllReadAndWriteMethodsAreCounted(t *testing.T) {
	needs.Loopback(t)
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer inner.Close()
	var p socket.Peers
	l := p.Listener(inner)
	one, oneFar := connectFrom(t, l, "127.0.0.1")
	two, twoFar := connectFrom(t, l, "127.0.0.2")
	other, _ := connectFrom(t, l, "127.0.0.2")

	io.WriteString(oneFar, "hello")
	io.ReadFull(one, make([]byte, 5))
	io.WriteString(one, "answer")
	v := net.Buffers{[]byte("in "), []byte("pieces")}
	if n, err := socket.WriteBuffers(one, &v); n != 9 || err != nil || len(v) != 0 {
		t.Errorf("wrote %d, %v, %d pieces are left", n, err, len(v))
	}
	v = net.Buffers{[]byte("past"), []byte("it")}
	v.WriteTo(one)
	io.ReadFull(oneFar, make([]byte, 21))

	io.WriteString(twoFar, "hi")
	over := io.ReadWriteCloser(two)
	direct := socket.Wrap(two)
	if direct != nil { // Linux only
		over = direct
		direct.Push(net.Buffers{[]byte("a"), []byte("b")})
	} else {
		io.WriteString(over, "ab")
	}
	io.ReadFull(over, make([]byte, 2))
	io.WriteString(over, "cde")
	io.ReadFull(twoFar, make([]byte, 5))

	all := p.Figures()
	want := map[string]socket.Traffic{"127.0.0.1": {Open: 1, Accepted: 1, Received: 5, Sent: 21}, "127.0.0.2": {Open: 2, Accepted: 2, Received: 2, Sent: 5}}
	for ip, want := range want {
		if got, _ := trafficOf(all, netip.MustParseAddr(ip)); got != want || len(all) != 2 {
			t.Errorf("%s: %+v, want %+v", ip, got, want)
		}
	}
	for _, c := range []io.Closer{one, one, over, over, other} { // closing twice must count once
		c.Close()
	}
	if got := total(p.Figures()); got != (socket.Traffic{Accepted: 3, Received: 7, Sent: 26}) {
		t.Errorf("totals after Close = %+v", got)
	}
}

func TestCountedExposesTCPConnAndCloseWrite(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer inner.Close()
	var p socket.Peers
	near, far := connectFrom(t, p.Listener(inner), "127.0.0.1")
	tcp := socket.TCP(near)
	if tcp == nil || tcp.RemoteAddr().String() != far.LocalAddr().String() || socket.TCP(tcp) != tcp {
		t.Fatalf("got %v", tcp)
	}
	if err := near.(*socket.Counted).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(far); len(b) != 0 || err != nil {
		t.Errorf("the other end reads %q, %v", b, err)
	}
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	if socket.TCP(a) != nil || p.Count(a) != a {
		t.Error("a pipe was treated as TCP")
	}
}
