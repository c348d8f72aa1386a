package client

import (
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// sized returns an event with n bytes of parameters.
func sized(name string, n int) *delivery.Event {
	encaps, at := proto.BeginEncapsulation(nil, proto.Encoding11)
	encaps = proto.EndEncapsulation(proto.AppendString(encaps, make([]byte, n)), at)
	ev, err := delivery.NewEvent(proto.AppendTail(nil, name, 0, nil, encaps))
	if err != nil {
		panic(err)
	}
	return ev
}

// The subscriber stops reading for a while. Data that Flush cannot write must be sent later, complete and in order.
func TestFlushKeepsOrderWhenSubscriberStalls(t *testing.T) {
	for name, size := range map[string]int{"copied": 4 << 10, "gathered": 2 * largeTail} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, func(s *server) { s.stalled = true })
			st := newFixture(t, Config{}, delivery.Config{Queue: delivery.Limits{Bytes: 64 << 20}})
			st.group.subscribe("s", proxyTo(proto.Oneway, s.endpoint()), retry("-1"))
			st.publish("first")
			eventually(t, "the subscriber is connected", func() bool { return st.delivered() == 1 })
			var b delivery.Burst
			want := []string{"first"}
			for i := range (4 << 20) / size / 50 * 50 { // far more than the socket buffers hold
				want = append(want, fmt.Sprint("e", i))
				st.Topic("a").Publish(sized(want[i+1], size), &b)
				if i%50 == 49 {
					b.Flush()
				}
			}
			s.set(func(s *server) { s.stalled = false })
			eventually(t, "all have arrived", func() bool { return len(s.executed()) == len(want) })
			if got := s.executed(); !slices.Equal(got, want) {
				t.Error("out of order")
			}
		})
	}
}

// Flush writes on the caller's goroutine. The test never starts the connection's own goroutine.
func TestFlushWritesWithoutWriterGoroutine(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has direct writes")
	}
	s := newServer(t)
	st := newFixture(t, Config{}, delivery.Config{})
	p := proxyTo(proto.Oneway, s.endpoint())
	addresses, err := Selection{}.usable(&p)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := st.client.dial(addresses[0]) // does not start the writer
	if err != nil {
		t.Fatal(err)
	}
	defer conn.notifyLost()
	defer conn.closeSocket()
	cached := &slot{done: make(chan struct{}), conn: conn}
	close(cached.done)
	st.client.mu.Lock()
	st.client.slots[conn.address] = cached
	st.client.mu.Unlock()
	st.group.subscribe("s", p)
	st.publish("first")
	eventually(t, "the writer is woken", func() bool { return len(conn.wake) == 1 })
	<-conn.wake
	conn.writeReady()

	var b delivery.Burst
	st.Topic("a").Publish(event("second"), &b)
	if st.receiver().QueuedBytes == 0 || len(conn.wake) != 0 {
		t.Error("the event was sent before Flush")
	}
	b.Flush()
	if got := st.receiver(); got.Offered != 2 || got.QueuedBytes != 0 {
		t.Errorf("after the flush: %+v, want both written", got.Counts)
	}
	eventually(t, "both arrive", func() bool { return len(s.executed()) == 2 })
}

func TestSubscriberOnUnresponsiveHostIsRemoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Oneway, s.endpoint()))
		st.publish("first")
		eventually(t, "the subscriber is connected", func() bool { return st.delivered() == 1 })
		conn := st.client.connections()[0]
		s.listener.Close()
		conn.fail(errHostUnresponsive)
		st.publish("second")
		eventually(t, "the subscriber is removed", func() bool { return !st.group.subscribed("s") })
	})
}

// A failed connection is reset, so that its data cannot arrive after data sent on the next connection.
func TestFailedConnectionIsReset(t *testing.T) {
	l := memnet.Listen(t)
	defer l.Close()
	accepted := make(chan net.Conn, 1)
	go func() {
		nc, err := l.Accept()
		if err == nil {
			nc.Write(proto.AppendValidate(nil))
		}
		accepted <- nc
	}()
	st := newFixture(t, Config{}, delivery.Config{})
	port := l.Addr().(*net.TCPAddr).Port
	st.group.subscribe("s", proxyTo(proto.Oneway, proto.Endpoint{Type: proto.EndpointTCP, Host: "127.0.0.1", Port: int32(port), Timeout: 60000}), retry("-1"))
	st.publish("first")
	nc := <-accepted
	defer nc.Close()
	eventually(t, "the event is written", func() bool { return st.delivered() == 1 })
	l.Close()
	st.client.connections()[0].fail(errHostUnresponsive)
	if _, err := io.ReadAll(nc); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the old connection ended with %v, want a reset", err)
	}
}

func TestBusyBurstReachesEveryConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		st := newFixture(t, Config{}, delivery.Config{})
		var servers []*server
		for i := range 40 {
			s := newServer(t)
			st.group.subscribe(fmt.Sprint("s", i), proxyTo(proto.Oneway, s.endpoint()))
			servers = append(servers, s)
		}
		allHave := func(events int) func() bool {
			return func() bool {
				return !slices.ContainsFunc(servers, func(s *server) bool { return len(s.executed()) != events })
			}
		}
		st.publish("first")
		eventually(t, "all are connected", allHave(1))
		virtual.Wait()

		var b delivery.Burst
		b.SetBusy(true)
		st.Topic("a").Publish(event("second"), &b)
		b.Flush()
		virtual.Wait()

		if !allHave(2)() {
			t.Error("a subscriber lacks the second event")
		}
	})
}
