package http_test

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/virtual"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// timedServer is a server that runs in virtual time.
type timedServer struct {
	*floehttp.Server
	t      *testing.T
	group  *apitest.Group
	stream *endless
	log    *bytes.Buffer
	port   pipeListener
}

// pipeListener accepts the connections that are sent to it. Unlike those of memnet, pipes have no buffer, so even a
// small response waits for its reader.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "unix"} }

// withTimedServer runs test against a new server in virtual time.
func withTimedServer(t *testing.T, test func(s *timedServer)) {
	t.Helper()
	virtual.Test(t, func(t *testing.T) {
		s := &timedServer{t: t, group: apitest.NewGroup(), stream: &endless{}, log: &bytes.Buffer{}, port: make(pipeListener)}
		s.group.Must(fsm.CreateTopic{Name: "A"})
		s.Server = fakenode.NewServer(floehttp.Config{Cluster: s.group, Nodes: &nodes{}, Events: s.stream, Log: hclog.New(&hclog.LoggerOptions{Output: s.log})})
		served := make(chan error, 1)
		go func() { served <- s.Serve(s.port) }()
		t.Cleanup(func() { // runs after the connections are closed
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			if err := s.Shutdown(ctx); err != nil {
				t.Error(err)
			}
			if err := <-served; err != nil {
				t.Error(err)
			}
		})
		test(s)
	})
}

// send opens a connection and writes text, which is a partial or complete request.
func (s *timedServer) send(text string) net.Conn {
	s.t.Helper()
	near, far := net.Pipe()
	s.port <- far
	s.t.Cleanup(func() { _ = near.Close() })
	if err := near.SetDeadline(time.Now().Add(time.Hour)); err != nil {
		s.t.Fatal(err)
	}
	if _, err := io.WriteString(near, text); err != nil {
		s.t.Fatal(err)
	}
	return near
}

// wantOpen sleeps for after, and then checks the number of open connections.
func (s *timedServer) wantOpen(after time.Duration, open int) {
	s.t.Helper()
	time.Sleep(after)
	virtual.Wait()
	if got := s.Stats().Connections; got != open {
		s.t.Errorf("after %v: open connections = %d, want %d", after, got, open)
	}
}

// endless is an event stream that never ends.
type endless struct {
	apitest.IdleStream
	closed atomic.Bool
}

func (e *endless) Publish(context.Context, api.Publish) error { return nil }
func (e *endless) Subscribe(context.Context, []string) (floehttp.Stream, error) {
	return e, nil
}
func (e *endless) Next(context.Context) (api.Event, error) { return api.Event{Missed: 1}, nil }
func (e *endless) Close()                                  { e.closed.Store(true) }

func TestStalledRequestBodyTimesOut(t *testing.T) {
	withTimedServer(t, func(s *timedServer) {
		start := time.Now()
		c := s.send("POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nContent-Length: 12\r\n\r\n{")
		s.wantOpen(59*time.Second, 1)
		got, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			s.t.Fatal(err)
		}
		body, err := io.ReadAll(got.Body)
		if got.StatusCode != 503 || apitest.Kind(string(body)) != api.Timeout || err != nil {
			s.t.Errorf("response = %d %s, %v, want 503 timeout", got.StatusCode, body, err)
		}
		if took := time.Since(start); took > time.Minute+time.Second {
			s.t.Errorf("response took %v, want at most 61s", took)
		}
		s.wantOpen(time.Second, 0)
		if n := s.Stats().Errors[api.Timeout]; n != 1 {
			s.t.Errorf("timeout errors = %d, want 1", n)
		}
	})
}

// A client that does not read its response is disconnected, and a warning is logged.
func TestUnreadResponseClosesConnection(t *testing.T) {
	for _, path := range []string{"/v1/topics", "/metrics"} {
		t.Run(path, func(t *testing.T) {
			withTimedServer(t, func(s *timedServer) {
				s.send("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
				s.wantOpen(59*time.Second, 1)
				s.wantOpen(7*time.Second, 0) // the request timeout is added to the write timeout
				s.wantLine("did not read the response in time")
			})
		})
	}
}

// A client that does not read a backup is disconnected when its request times out.
func TestUnreadBackupClosesConnection(t *testing.T) {
	withTimedServer(t, func(s *timedServer) {
		s.send("GET /v1/backup HTTP/1.1\r\nHost: localhost\r\nFloe-Timeout: 30000\r\n\r\n")
		s.wantOpen(29*time.Second, 1)
		s.wantOpen(2*time.Second, 0)
		s.wantLine("did not read the response in time")
	})
}

func (s *timedServer) wantLine(text string) {
	s.t.Helper()
	if got := s.log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "[WARN]") || !strings.Contains(got, "connection closed") || !strings.Contains(got, text) {
		s.t.Errorf("logged %q", got)
	}
}

// A stream stays open as long as its client keeps reading, and is closed once the client stops.
func TestUnreadStreamClosesConnection(t *testing.T) {
	for path, line := range map[string]string{"/v1/events?topic=A": `{"missed":1}`, "/v1/watch": "event: progress"} {
		t.Run(path, func(t *testing.T) {
			withTimedServer(t, func(s *timedServer) {
				c := s.send("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
				lines := bufio.NewScanner(c)
				for start := time.Now(); time.Since(start) < 3*time.Minute; {
					if !lines.Scan() {
						s.t.Fatalf("the stream ended early: %v", lines.Err())
					}
					if strings.Contains(lines.Text(), line) {
						time.Sleep(time.Second)
					}
				}
				patience := time.Minute
				if strings.Contains(path, "events") { // it has a backlog to lose
					patience = 10 * time.Minute
				}
				s.wantOpen(patience-2*time.Second, 1)
				s.wantOpen(5*time.Second, 0) // the server writes at least every 2 s
				s.wantLine("did not read the response in time")
				if strings.Contains(path, "events") && !s.stream.closed.Load() {
					s.t.Error("the subscription is still open, want it closed")
				}
			})
		})
	}
}

// An idle connection is closed after the idle timeout, without a log message.
func TestIdleConnectionsAreClosed(t *testing.T) {
	withTimedServer(t, func(s *timedServer) {
		c := s.send("GET /v1/topics HTTP/1.1\r\nHost: localhost\r\n\r\n")
		from := bufio.NewReader(c)
		for range 3 {
			got, err := http.ReadResponse(from, nil)
			if err != nil {
				s.t.Fatal(err)
			}
			if _, err := io.Copy(io.Discard, got.Body); err != nil || got.StatusCode != 200 {
				s.t.Errorf("status = %d, %v, want 200", got.StatusCode, err)
			}
			s.wantOpen(2*time.Minute-time.Second, 1)
			if _, err := io.WriteString(c, "GET /v1/topics HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
				s.t.Fatal(err)
			}
		}
		if _, err := http.ReadResponse(from, nil); err != nil {
			s.t.Fatal(err)
		}
		s.wantOpen(2*time.Minute+time.Second, 0)
		if got := s.Stats(); got.BadInput != 0 || s.log.Len() > 0 {
			s.t.Errorf("%+v, logged %q", got, s.log.String())
		}
	})
}
