package wire

import (
	"net"
	"testing"
	"time"
)

func TestKernelReportsTheRoundTripTime(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	began := time.Now()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if rtt, most := idleRTT(c.(*net.TCPConn)), time.Since(began); rtt <= 0 || rtt > most {
		t.Errorf("got %v from a handshake of %v", rtt, most)
	}
}
