package nbi_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
	"floe/transport/nbi"
)

// Connections over the limit are closed, counted and logged. Existing ones are still served, and closing one frees a
// slot.
func TestConnectionsOverLimitAreRefused(t *testing.T) {
	needs.Time(t)
	memnet.Test(t, testConnectionsOverLimitAreRefused)
}

func testConnectionsOverLimitAreRefused(t *testing.T) {
	var out syncbuf.Buffer
	f := serve(t, nbi.Config{Cluster: newGroup(t), Log: hclog.New(&hclog.LoggerOptions{Output: &out})})
	address := strings.TrimSuffix(strings.TrimPrefix(f.url, "http://"), "/ric/v1")
	dial := func() net.Conn {
		c := memnet.Dial(t, address)
		if err := c.SetDeadline(time.Now().Add(deadline)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	// Each connection sends a request, so that the header timeout does not close it.
	var open []net.Conn
	for range nbi.MaxConns {
		c := dial()
		if _, err := c.Write([]byte("GET /ric/v1/health/alive HTTP/1.1\r\nHost: localhost\r\n\r\n")); err != nil {
			t.Fatal(err)
		}
		open = append(open, c)
	}
	eventually(t, "MaxConns open connections", func() bool { return f.server.Stats().Connections == nbi.MaxConns })
	for range 3 {
		if _, err := dial().Read(make([]byte, 1)); err == nil {
			t.Error("a connection over the limit was served")
		}
	}
	if got := f.server.Stats(); got.Refused != 3 || got.Connections != nbi.MaxConns {
		t.Errorf("Stats() = %+v, want 3 refused and MaxConns open connections", got)
	}
	if !strings.Contains(out.String(), "connection refused") {
		t.Errorf("the refusals were not logged: %s", out.String())
	}
	if _, err := open[0].Read(make([]byte, 1)); err != nil {
		t.Errorf("existing connection: %v", err)
	}
	_ = open[0].Close()
	eventually(t, "a free slot", func() bool { return f.server.Stats().Connections < nbi.MaxConns })
	f.want(200, "GET", "/health/alive", "")
}

// A slow or oversized request gets an error response if possible. It is counted, and a bad connection is closed and
// logged.
func TestSlowOrOversizedRequestsAreRejected(t *testing.T) {
	const post = "POST /ric/v1/handles/e2t HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
	for name, tt := range map[string]struct {
		sent         string
		within, past time.Duration
		status       int // 0 if no response is expected
		stats        nbi.Stats
	}{
		"stalled header":   {post, 4900 * time.Millisecond, 200 * time.Millisecond, 0, nbi.Stats{BadConns: 1}},
		"oversized header": {post + "X: " + strings.Repeat("x", 70<<10), 0, time.Second, 431, nbi.Stats{BadConns: 1}},
		"a large header":   {post + "X: " + strings.Repeat("x", 60<<10) + "\r\n\r\n", 0, time.Second, 400, nbi.Stats{BadInput: 1, Connections: 1}},
		"stalled body":     {post + "Content-Length: 12\r\n\r\n{", 29 * time.Second, 2 * time.Second, 400, nbi.Stats{BadInput: 1}},
		"nothing":          {"", 4900 * time.Millisecond, 200 * time.Millisecond, 0, nbi.Stats{}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var out syncbuf.Buffer
			s := nbi.New(nbi.Config{Cluster: newGroup(t), Log: hclog.New(&hclog.LoggerOptions{Output: &out})})
			l := memnet.Listen(t)
			served := make(chan error, 1)
			go func() { served <- s.Serve(l) }()
			near := memnet.Dial(t, l.Addr().String())
			if err := near.SetDeadline(time.Now().Add(time.Hour)); err != nil {
				t.Fatal(err)
			}
			go func() { _, _ = io.WriteString(near, tt.sent) }() // blocks if the server stops reading
			time.Sleep(tt.within)
			virtual.Wait()
			if got := s.Stats(); tt.within > 0 && got != (nbi.Stats{Connections: 1}) {
				t.Errorf("%v after it began: %+v", tt.within, got)
			}
			answered := make(chan int, 1)
			go func() {
				from := bufio.NewReader(near)
				got, err := http.ReadResponse(from, nil)
				if err != nil {
					answered <- 0
					return
				}
				answered <- got.StatusCode
				_, _ = io.Copy(io.Discard, from) // until the server closes
			}()
			time.Sleep(tt.past)
			virtual.Wait()
			select {
			case status := <-answered:
				if status != tt.status {
					t.Errorf("status = %d, want %d", status, tt.status)
				}
			default:
				t.Errorf("neither a response nor a close after another %v", tt.past)
			}
			if got := s.Stats(); got != tt.stats {
				t.Errorf("%+v, want %+v", got, tt.stats)
			}
			if line := "bad input, connection closed"; strings.Contains(out.String(), line) != (tt.stats.BadConns > 0) {
				t.Errorf("log = %q, want a line about bad input only for a bad connection", out.String())
			}
			_ = near.Close()
			if err := s.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
			if err := <-served; err != nil {
				t.Error(err)
			}
		})
	}
}
