package wire

import (
	"context"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
)

func TestSlowFrameDoesNotTimeOutWhileProgressing(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		go func() {
			for packet := make([]byte, 25_000); ; time.Sleep(100 * time.Millisecond) {
				if _, err := far.Read(packet); err != nil {
					return
				}
			}
		}()
		w := newFrameWriter(&deadlineConn{Conn: near}, near, DefaultStallTimeout)
		if err := w.write([]byte{1}, make([]byte, 8<<20)); err != nil {
			t.Errorf("8 MiB at 2 Mbit/s: %v", err)
		}
		time.Sleep(time.Second) // let the reader block in Read, which Close interrupts
	})
}

func TestLargeCallsHaveTheirOwnConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const bulkCall = 100
		server, caller := openPort(t, Config{}), openPort(t, Config{Options: Options{BulkCall: bulkCall}})
		server.Serve(func(_ context.Context, from net.Addr, _ string, _ []byte) ([]byte, error) {
			return []byte(from.String()), nil
		})
		source := func(size int) string {
			from, err := caller.Client().Call(t.Context(), server.Advertised(), "from", make([]byte, size))
			if err != nil {
				t.Fatal(err)
			}
			return string(from)
		}
		if small, large := source(1), source(bulkCall+1); small == large || source(bulkCall) != small {
			t.Errorf("small calls come from %s, large ones from %s", small, large)
		}
	})
}
