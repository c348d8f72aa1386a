package server

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/ice/proto"
)

// Requests that are running at Shutdown get their replies before CloseConnection.
func TestShutdownCompletesRequestsInFlight(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		p, idle := h.dial(t), h.dial(t)
		p.send(call(1, "typed", "wait", 0, nil))
		<-h.objects.begun
		down := make(chan struct{})
		go func() { defer close(down); h.shutdown(t) }()
		idle.want(proto.MessageCloseConnection)
		idle.Close()
		close(h.objects.gate)
		p.wantReply(1)
		p.want(proto.MessageCloseConnection)
		// These requests cross CloseConnection. A client would retry the twoway request elsewhere, but not the others.
		p.send(call(2, "sink", "late", 0, nil))
		p.send(call(0, "sink", "late", 0, nil))
		batch, at := proto.BeginBatch(nil)
		p.send(proto.EndBatch(append(batch, call(0, "sink", "late", 0, nil)[18:]...), at, 1, 0))
		p.Close()
		<-down
		if n, twoway := h.objects.sink.events.Load(), h.objects.sink.twoway.Load(); n != 2 || twoway != 0 {
			t.Errorf("%d requests executed after CloseConnection, %d of them twoway; want 2 and 0", n, twoway)
		}
		if _, err := memnet.For(t).DialContext(t.Context(), "tcp", h.addr); err == nil {
			t.Error("still accepting")
		}
	})
}

// Every oneway request that a client sends before it reads CloseConnection is executed.
func TestNoOnewayIsLostAtDrain(t *testing.T) {
	h := start(t, Config{}, Transport{})
	p := h.dial(t)
	event := call(0, "sink", "x", 0, func(b []byte) []byte { return append(b, make([]byte, 200)...) })
	sent := make(chan int64)
	closing := make(chan struct{})
	go func() {
		n := int64(0)
		for ; ; n++ {
			select {
			case <-closing:
				p.Conn.(*net.TCPConn).CloseWrite()
				sent <- n
				return
			default:
				p.Write(event)
			}
		}
	}()
	eventually(t, "some events", func() bool { return h.objects.sink.events.Load() > 1000 })
	h.Drain(true)
	p.want(proto.MessageCloseConnection)
	close(closing)
	want := <-sent
	eventually(t, "the connection is closed", func() bool { return h.Stats()[0].Connections == 0 })
	if got := h.objects.sink.events.Load(); got != want {
		t.Errorf("%d events executed of %d sent", got, want)
	}
}

// A node that leaves first drains, and then shuts down.
func TestOnewayInTransitIsExecutedAfterASecondClose(t *testing.T) {
	for name, again := range map[string]func(*Server){
		"drain":    func(s *Server) { s.Drain(true) },
		"shutdown": func(s *Server) { _ = s.Shutdown(context.Background()) },
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				h := start(t, Config{}, Transport{})
				p := h.dial(t)
				h.Drain(true)
				p.want(proto.MessageCloseConnection)
				time.Sleep(time.Millisecond)

				go again(h.Server)
				time.Sleep(time.Millisecond)
				_, _ = p.Write(call(0, "sink", "x", 0, nil))
				time.Sleep(time.Millisecond)

				if got := h.objects.sink.events.Load(); got != 1 {
					t.Errorf("%d events executed, want 1", got)
				}
				p.Close()
			})
		})
	}
}

func TestShutdownAbortsRequestsAtDeadline(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		p := h.dial(t)
		p.send(call(1, "typed", "wait", 0, nil))
		<-h.objects.begun
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if err := h.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
	})
}

func TestShutdownWaitsCloseTimeoutForClient(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		p := h.dial(t)
		begin := time.Now()
		h.shutdown(t)
		if d := time.Since(begin); d < 2*time.Second || d > 2*time.Second+100*time.Millisecond {
			t.Errorf("took %v, want the close timeout of 2s", d)
		}
		p.want(proto.MessageCloseConnection)
	})
}

func TestDrainClosesConnectionsAndRefusesNewOnes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		h := start(t, Config{}, Transport{})
		p := h.dial(t)
		h.Drain(true)
		p.want(proto.MessageCloseConnection)
		p.Close()

		// A new connection is closed before validation, so that its client tries another endpoint.
		q := memnet.Dial(t, h.addr)
		defer q.Close()
		if err := q.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if n, err := q.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
			t.Errorf("read %d bytes, %v", n, err)
		}
		h.Drain(false)
		h.dial(t).ping(1)
	})
}
