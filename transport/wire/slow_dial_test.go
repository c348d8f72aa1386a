package wire

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
)

// slowHandshake delays the first write, as TLS does, and the first read.
type slowHandshake struct {
	net.Conn
	roundTrip   time.Duration
	wrote, read sync.Once
}

func (c *slowHandshake) Write(b []byte) (int, error) {
	c.wrote.Do(func() { time.Sleep(c.roundTrip) })
	return c.Conn.Write(b)
}

func (c *slowHandshake) Read(b []byte) (int, error) {
	c.read.Do(func() { time.Sleep(c.roundTrip) })
	return c.Conn.Read(b)
}

func TestSlowDialOutlastsItsCallerAndIsKept(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const roundTrip = 3 * time.Second
		server := openPort(t, Config{})
		server.Serve(echo)
		client := NewClient(Options{dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			time.Sleep(roundTrip)
			nc, err := memnet.For(t).DialContext(ctx, network, address)
			return &slowHandshake{Conn: nc, roundTrip: roundTrip}, err
		}})
		defer client.Close()
		start := time.Now()
		_, err := client.Connect(within(t, time.Second), server.Advertised())
		wantOutcome(t, err, "not sent")
		if opening, err := client.Connect(t.Context(), server.Advertised()); err != nil || opening != 3*roundTrip {
			t.Errorf("Connect = %v, %v", opening, err)
		}
		if _, err := client.Call(t.Context(), server.Advertised(), "m", nil); err != nil {
			t.Error(err)
		}
		wantElapsed(t, start, 3*roundTrip)
	})
}
