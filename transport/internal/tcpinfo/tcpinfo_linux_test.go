package tcpinfo

import (
	"errors"
	"net"
	"testing"
	"time"
)

func TestSocketReportsBytesThatThePeerDoesNotRead(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if n, err := Of(nc).Unacked(); n != 0 || err != nil {
		t.Errorf("Unacked() of an idle connection = %d, %v; want 0", n, err)
	}
	written := 0
	for written == 0 { // write until the peer's receive buffer is full
		_ = nc.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		written, _ = nc.Write(make([]byte, 64<<20))
	}
	if n, err := Of(nc).Unacked(); n <= 0 || n > written || err != nil {
		t.Errorf("Unacked() = %d, %v; want 1 to %d", n, err, written)
	}
	if info, err := Of(nc).Info(); info.MinRTT > time.Second || info.SinceAck > time.Minute || err != nil {
		t.Errorf("Info() = %+v, %v; want the times of a new loopback connection", info, err)
	}
}

func TestConnectionWithoutSocketIsUnsupported(t *testing.T) {
	nc, _ := net.Pipe()
	if _, err := Of(nc).Unacked(); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("Unacked() = %v, want ErrUnsupported", err)
	}
}
