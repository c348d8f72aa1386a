package client

import (
	"io"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

// relaySteps counts the round trips for TLS, the preambles and the relay request.
const relaySteps = 3

// echoEntrance is a shared address whose handshake exchanges one byte in each step.
type echoEntrance struct{ net.Listener }

func (e echoEntrance) Entrance(string) (string, bool) { return e.Addr().String(), true }

func (echoEntrance) OpenRelay(nc net.Conn, _, _, node string) (net.Conn, string, error) {
	for range relaySteps {
		nc.Write([]byte{0})
		if _, err := nc.Read([]byte{0}); err != nil {
			return nil, "", err
		}
	}
	return nc, node, nil
}

func (e echoEntrance) serve(roundTrip time.Duration) {
	nc, err := e.Accept()
	if err != nil {
		return
	}
	defer nc.Close()
	for range relaySteps {
		time.Sleep(roundTrip)
		io.CopyN(nc, nc, 1)
	}
	nc.Write(proto.AppendValidate(nil))
	io.Copy(io.Discard, nc)
}

func TestConnectTimeoutLimitsEachStepThroughASharedAddress(t *testing.T) {
	for name, test := range map[string]struct {
		roundTrip, took time.Duration
		connections     int
	}{
		"slow":   {4 * time.Second, 12 * time.Second, 1},
		"silent": {6 * time.Second, 5 * time.Second, 0},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			entrance := echoEntrance{memnet.Listen(t)}
			defer entrance.Close()
			go entrance.serve(test.roundTrip)
			c := clientFor(t, Config{Entrances: entrance})
			defer c.Close(t.Context())
			start := time.Now()
			_, err := c.reach(t.Context(), appendPeerAddresses(nil, "west", []string{"w1:7400"}), failFast)
			took := time.Since(start)
			time.Sleep(20 * time.Second)
			if open := len(c.connections()); took != test.took || open != test.connections {
				t.Errorf("reach returned %v after %v, and %d connections stayed open", err, took, open)
			}
		})
	}
}

func TestBlockedWriteThroughASharedAddressContinuesWhileRepliesArrive(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		entrance := echoEntrance{memnet.Listen(t)}
		defer entrance.Close()
		go func() {
			nc, _ := entrance.Accept()
			defer nc.Close()
			io.CopyN(nc, nc, relaySteps)
			nc.Write(proto.AppendValidate(nil))
			for range 10 {
				time.Sleep(20 * time.Second)
				nc.Write(proto.AppendEmptyReply(nil, 1, proto.Encoding11))
			}
			io.Copy(io.Discard, nc)
		}()
		c := clientFor(t, Config{Entrances: entrance, Heartbeat: time.Hour})
		defer c.Close(t.Context())
		conn, err := c.reach(t.Context(), appendPeerAddresses(nil, "west", []string{"w1:7400"}), failFast)
		wantEqual(t, err, nil)
		_, err = conn.nc.Write(make([]byte, 2*memnet.BufferSize))
		wantEqual(t, err, nil)
	})
}
