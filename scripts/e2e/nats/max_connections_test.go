package nats

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"floe/scripts/floetest"
)

func TestMaxConnectionsAppliesToEachListener(t *testing.T) {
	t.Parallel()
	const limit = 8
	n := floetest.StartNode(t, "n1", withNATS, "--nbi=:3800", "--max-connections=8")
	for _, port := range []string{"10000", "4560", "4563", "4561", "3800", "7480"} {
		var last net.Conn
		for range limit + 1 {
			c, err := net.Dial("tcp", net.JoinHostPort(n.IP, port))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			last = c
		}
		_ = last.SetReadDeadline(time.Now().Add(floetest.Patience))
		if got, err := last.Read(make([]byte, 1)); got > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("port %s: a connection over the limit was not closed", port)
		}
	}
	for range limit + 1 { // NATS has a limit of its own
		connectNATS(t, n).flush()
	}
}
