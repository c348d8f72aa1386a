package server

import (
	"net"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/ice/proto"
)

func TestServerRespondsWithManyIdleConnections(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		var all []net.Conn
		for range 1000 {
			all = append(all, memnet.Dial(t, h.addr))
		}
		h.dial(t).ping(1)
		for _, c := range all {
			c.Close()
		}
		eventually(t, "the idle connections are closed", func() bool { return h.Stats()[0].Connections == 1 })
	})
}

func TestConnectionsBeyondLimitAreRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{Connections: 3}, Transport{})
		first := []*peer{h.dial(t), h.dial(t), h.dial(t)}
		conn := memnet.Dial(t, h.addr)
		(&peer{t, conn}).wantClosed()
		conn.Close()
		if s := h.Stats()[0]; s.Refused != 1 || s.Connections != 3 {
			t.Errorf("got %+v", s)
		}
		first[0].Close()
		eventually(t, "a connection slot is free", func() bool { return h.Stats()[0].Connections == 2 })
		h.dial(t).ping(1)
	})
}

// At the InFlight limit the server stops reading, and it resumes when requests complete.
func TestInFlightLimitPausesReading(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{InFlight: 2}, Transport{})
		p := h.dial(t)
		for i := range 4 {
			p.send(call(int32(i+1), "typed", "wait", 0, nil))
		}
		<-h.objects.begun
		<-h.objects.begun
		if virtual.Wait(); len(h.objects.begun) > 0 {
			t.Fatal("a third request started despite InFlight = 2")
		}
		close(h.objects.gate)
		got := map[int32]bool{}
		for range 4 {
			var r proto.Reply
			proto.ParseReply(p.want(proto.MessageReply), &r)
			got[r.ID] = true
		}
		if len(got) != 4 {
			t.Errorf("replies to %v", got)
		}
	})
}

// A client that never reads its replies is disconnected, and other clients are unaffected.
func TestClientThatDoesNotReadIsDisconnected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{WriteTimeout: 200 * time.Millisecond}, Transport{})
		p, good := h.dial(t), h.dial(t)
		big := call(1, "typed", "echo", 2, str(strings.Repeat("x", 100_000)))
		p.SetWriteDeadline(time.Now().Add(5 * time.Second))
		for {
			if _, err := p.Write(big); err != nil {
				break
			}
		}
		good.ping(1)
		eventually(t, "the connection is closed", func() bool { return h.Stats()[0].Connections == 1 })
	})
}

// The requests of a batch share one timeout. When it expires, the remaining blocking requests fail, a warning is
// logged, and the connection stays usable. A batch that finishes in time logs nothing.
func TestBatchTimeoutFailsRemainingRequests(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{BatchTimeout: time.Second}, Transport{})
		p := h.dial(t)
		send := func(requests ...[]byte) {
			b, at := proto.BeginBatch(nil)
			for _, r := range requests {
				b = append(b, r[18:]...) // skip the header and the request id
			}
			p.send(proto.EndBatch(b, at, len(requests), 0))
		}
		wait, event := call(0, "typed", "wait", 0, nil), call(0, "sink", "x", 0, nil)
		send(event, event)
		p.ping(1)
		if got := h.log.String(); got != "" || h.objects.sink.events.Load() != 2 {
			t.Errorf("%d events, logged %q", h.objects.sink.events.Load(), got)
		}
		send(wait, wait, event)
		sent := time.Now()
		p.ping(2)
		if d := time.Since(sent); d != time.Second {
			t.Errorf("the batch took %v, want 1s", d)
		}
		if begun := len(h.objects.begun); begun != 2 || h.objects.sink.events.Load() != 3 {
			t.Errorf("started requests = %d, events = %d; want 2 and 3", begun, h.objects.sink.events.Load())
		}
		if got := h.log.String(); !strings.Contains(got, "[WARN]") || !strings.Contains(got, "a request batch timed out") {
			t.Errorf("logged %q", got)
		}
		if got := New(Config{}).config.BatchTimeout; got != time.Minute {
			t.Errorf("default BatchTimeout = %v, want 1m", got)
		}
	})
}
