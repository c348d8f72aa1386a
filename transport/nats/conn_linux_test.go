package nats

import (
	"bufio"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/needs"
	"floe/transport/delivery"
	"floe/transport/native"
	"floe/transport/socket"
	"floe/transport/typed"
)

// socketPair returns both ends of a connection over loopback, with the accepted one wrapped as a node does it.
func socketPair(t *testing.T) (accepted, dialed net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialed, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialed.Close() })
	accepted, err = new(socket.Peers).Listener(l).Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	dialed.SetDeadline(time.Now().Add(time.Minute))
	return accepted, dialed
}

// A node's listener wraps each socket to count its bytes, which must not hide the send queue.
func TestUnackedSeesTheSendQueueOfACountedSocket(t *testing.T) {
	accepted, _ := socketPair(t)
	c := &conn{tcp: accepted}
	if n := c.unacked(); n != 0 {
		t.Errorf("unacked = %d before any write", n)
	}
	written, err := socket.Wrap(accepted).Push(net.Buffers{moreThanASocketHolds()})
	if n := c.unacked(); err != nil || n <= 0 || n > written {
		t.Errorf("unacked = %d after %d bytes that nobody reads, with error %v", n, written, err)
	}
}

// Only a real socket lets a publisher's goroutine write for a subscriber.
func TestPublisherDoesNotWaitForAConversion(t *testing.T) {
	needs.Time(t)
	n := &node{Cluster: fakecluster.New(fsm.New(fsm.Config{})), t: t}
	n.do(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	n.loadSlice()
	began, proceed := make(chan struct{}), make(chan struct{})
	begin := sync.OnceFunc(func() { close(began) })
	slowView := func() *fsm.View {
		begin()
		<-proceed
		return n.View()
	}

	log := hclog.NewNullLogger()
	s := New(Config{Node: "n1", Cluster: n, MaxPayload: 1 << 20, SendTimeout: time.Minute, Log: log, Audit: log, Converter: typed.New(slowView, log),
		Native: native.New(native.Config{Node: "n1", Cluster: n, Hub: delivery.New(delivery.Config{Cluster: n})})})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(new(socket.Peers).Listener(l))
	defer s.Shutdown(t.Context())
	finish := sync.OnceFunc(func() { close(proceed) })
	defer finish()
	connect := func() *client {
		nc, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		nc.SetDeadline(time.Now().Add(time.Minute))
		c := &client{nc, t, bufio.NewReader(nc)}
		c.info("")
		c.talk(`CONNECT {"verbose":false,"headers":true}|PING|`, "PONG|")
		return c
	}

	subscriber, publisher := connect(), connect()
	subscriber.talk("SUB $FLOE.JSON.a 1|PING|", "PONG|")
	publisher.talk(withHeader("HPUB a", rawHeader, setEncoded), "")
	<-began
	publisher.talk("PING|", "PONG|")
	finish()
	subscriber.talk("", withHeader("HMSG $FLOE.JSON.a 1", setHeader, `{"n":"9"}`))
}
