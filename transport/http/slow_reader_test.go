package http_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/internal/tcpinfo"
)

// endlessBacklog is a stream that always has another event.
type endlessBacklog struct {
	events
	fakeStream
	closed chan struct{}
}

func (s *endlessBacklog) Subscribe(context.Context, []string) (floehttp.Stream, error) { return s, nil }
func (s *endlessBacklog) Close()                                                       { close(s.closed) }

func (*endlessBacklog) Poll() (api.Event, bool) {
	return api.Event{Received: &api.Received{Topic: "A", Data: make([]byte, 256)}}, true
}

// linuxSockets accepts connections that show their send queues, and whose blocked writes continue late.
type linuxSockets struct{ net.Listener }

func (l linuxSockets) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return linuxSocket{nc.(*memnet.Conn)}, nil
}

type linuxSocket struct{ *memnet.Conn }

func (c linuxSocket) Unacked() (int, error)       { return c.Unacknowledged(), nil }
func (c linuxSocket) Info() (tcpinfo.Info, error) { return tcpinfo.Info{}, nil }

// Write waits until a third of the buffer is free, or the deadline has passed.
func (c linuxSocket) Write(b []byte) (int, error) {
	for !c.WaitWritable(time.Second) {
		if _, err := c.Conn.Write(nil); err != nil {
			return 0, err
		}
	}
	return c.Conn.Write(b)
}

func TestEventStreamKeepsASlowReaderAndDropsAFrozenOne(t *testing.T) {
	for name, c := range map[string]struct {
		disconnect bool // as by floe clients
		halfClose  bool // it ends the request's context
		endsWithin time.Duration
	}{
		"frozen":       {endsWithin: 11 * time.Minute},
		"half closed":  {halfClose: true, endsWithin: 62 * time.Second},
		"disconnected": {disconnect: true, endsWithin: 3 * time.Second},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			stream := &endlessBacklog{closed: make(chan struct{})}
			server := fakenode.NewServer(floehttp.Config{Cluster: apitest.NewGroup(), Nodes: &nodes{}, Events: stream})
			l := memnet.Listen(t)
			go func() { _ = server.Serve(linuxSockets{l}) }()
			defer server.Shutdown(t.Context())
			nc := memnet.Dial(t, l.Addr().String())
			defer nc.Close()
			fmt.Fprint(nc, "GET /v1/events?topic=A HTTP/1.1\r\nHost: localhost\r\n\r\n")

			for began := time.Now(); time.Since(began) < time.Hour; {
				if _, err := io.ReadFull(nc, make([]byte, 100)); err != nil {
					t.Fatal(err)
				}
				select {
				case <-stream.closed:
					t.Fatalf("the reader was disconnected after %v", time.Since(began))
				case <-time.After(9 * time.Minute):
				}
			}

			_, _ = nc.Read(make([]byte, 1))
			virtual.Wait()
			if c.halfClose {
				_ = nc.(*memnet.Conn).CloseWrite()
			}
			if c.disconnect {
				server.Clients()[0].Disconnect()
			}
			select {
			case <-stream.closed:
			case <-time.After(c.endsWithin):
				t.Errorf("the stream is still open after %v", c.endsWithin)
			}
		})
	}
}
