package wire

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/socket"
)

func TestAcceptContinuesAfterErrors(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server := openPort(t, Config{})
		ln := memnet.Listen(t)
		defer ln.Close()
		nc := memnet.Dial(t, ln.Addr().String())
		defer nc.Close()
		calls := 0
		server.accept(func() (net.Conn, error) {
			switch calls++; calls {
			case 1, 2, 3:
				return nil, &net.OpError{Op: "accept", Err: fmt.Errorf("accept4: %w", syscall.EMFILE)}
			case 4:
				return ln.Accept()
			}
			return nil, net.ErrClosed
		})
		if got := server.Stats(); got.AcceptErrors != 3 || got.Conns != 1 {
			t.Errorf("got %+v, want three accept errors and a connection", got)
		}
	})
}

// The counters include calls, streams and refused connections, with and without TLS.
func TestAcceptedConnectionsAreCounted(t *testing.T) {
	secure := overTLS(t)
	for name, opts := range map[string]Options{"plain": {}, "tls": secure} {
		t.Run(name, func(t *testing.T) {
			var counts socket.Peers
			server, caller := openPort(t, Config{Options: opts, Count: counts.Count, MaxConns: 2}), newClient(t, opts)
			defer caller.Close()
			server.Serve(echo)
			server.ServeStreams(discardFrames)
			body := bytes.Repeat([]byte("x"), 1<<20)
			if _, err := caller.Call(within(t, time.Minute), server.Advertised(), "m", body); err != nil {
				t.Fatal(err)
			}
			s := openStream(t, caller, server)
			if err := s.WriteFrame(body); err != nil {
				t.Error(err)
			}
			if err := waitClosed(dialRaw(t, server)); err != nil {
				t.Errorf("connection over the limit was not closed: %v", err)
			}
			sum := func() socket.Traffic {
				all := counts.Figures()
				if len(all) != 1 || all[0].Peer.String() != "127.0.0.1" {
					t.Fatalf("got %+v", all)
				}
				return all[0].Traffic
			}
			eventually(t, "two open connections and three accepted", func() bool {
				now := sum()
				return now.Open == 2 && now.Accepted == 3 && now.Received >= 2<<20 && now.Sent >= 1<<20
			})
			if now := sum(); now.Received > 2<<20+1<<16 || now.Sent > 1<<20+1<<16 {
				t.Errorf("counted %+v, want about 2 MiB received and 1 MiB sent", now)
			}
			s.Abort()
			caller.Close()
			eventually(t, "none is open", func() bool { return sum().Open == 0 })
		})
	}
}

func TestHostThatIsLimitedToCallsGetsNoRaftGossipOrStreams(t *testing.T) {
	for _, limited := range []bool{false, true} {
		server := openPort(t, Config{CallsOnly: func(netip.Addr) bool { return limited }})
		server.Serve(echo)
		server.ServeStreams(discardFrames)
		server.RaftLayer()
		server.GossipTransport()
		for k, want := range map[kind]bool{kindRPC: true, kindRaft: !limited, kindGossip: !limited, kindEvents: !limited} {
			nc := dialRaw(t, server)
			err := greet(nc, k)
			nc.Close()
			if (err == nil) != want {
				t.Errorf("limited=%t, %s: got %v", limited, k, err)
			}
		}
		if server.admitsDatagram(netip.IPv6Loopback()) == limited {
			t.Errorf("limited=%t: wrong verdict on a datagram", limited)
		}
	}
}
