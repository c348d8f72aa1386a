package e2e

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/ice/proto"
)

func TestHeartbeatsFollowTheIdleTimeout(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n := startNode(t, "--ice-config", propertiesFile(t, []string{"IceStorm.InstanceName=IceStorm", "Ice.Connection.Server.IdleTimeout=1"}))
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(err)
	defer l.Close()
	host, port, _ := net.SplitHostPort(l.Addr().String())
	n.Must("create", "T")
	call(t, service(n), "subscribe", "T", "s -o:"+endpoint("tcp", host, port))
	n.Must("pub", "T", "x")
	deadline := time.Now().Add(floetest.Patience)
	check(l.SetDeadline(deadline))
	subscriber, err := l.Accept()
	check(err)
	defer subscriber.Close()
	heartbeat := proto.AppendValidate(nil)
	_, err = subscriber.Write(heartbeat)
	check(err)
	publisher, err := net.Dial("tcp", n.Ice())
	check(err)
	defer publisher.Close()
	for _, conn := range []net.Conn{subscriber, publisher} {
		check(conn.SetDeadline(deadline))
		// At the default period, five would take longer than the deadline allows.
		for got := new(bytes.Buffer); bytes.Count(got.Bytes(), heartbeat) < 5; {
			_, err := io.CopyN(got, conn, 1)
			check(err)
		}
	}
}
