package http_test

import (
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/memnet"
	floehttp "floe/transport/http"
)

// Only connections that send data but no valid request count as bad input.
func TestBadInputIsCounted(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := fakenode.NewServer(floehttp.Config{Cluster: apitest.NewGroup(), Nodes: &nodes{}})
		address, stop := listen(t, s)

		web := memnet.HTTPClient(t)
		resp, err := web.Get("http://" + address + "/healthz")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		web.CloseIdleConnections()
		silent := memnet.Dial(t, address) // connects and closes without sending anything
		silent.Close()
		for _, garbage := range []string{"IceP\x01\x00\x01\x00\x03\x00\x0e\x00\x00\x00", "GET / HT", "\r\n\r\n\x00\xff\xff\xff\r\n\r\n"} {
			c := memnet.Dial(t, address)
			if _, err := c.Write([]byte(garbage)); err != nil {
				t.Fatal(err)
			}
			c.(*memnet.Conn).CloseWrite()
			c.SetReadDeadline(time.Now().Add(10 * time.Second))
			io.Copy(io.Discard, c)
			c.Close()
		}

		stop()
		if got := s.Stats(); got.BadInput != 3 || got.Connections != 0 {
			t.Errorf("got %+v, want BadInput 3 and Connections 0", got)
		}
	})
}

// A client of another protocol may be waiting for a response, so it is disconnected at once. An HTTP client that sends
// its request in pieces must not be mistaken for one.
func TestNonHTTPClientIsDisconnectedImmediately(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := fakenode.NewServer(floehttp.Config{Cluster: apitest.NewGroup(), Nodes: &nodes{}})
		address, stop := listen(t, s)
		for _, tt := range []struct {
			parts []string
			want  string
		}{
			{[]string{"IceP\x01\x00\x01\x00\x03\x00\x0e\x00\x00\x00"}, ""},
			{[]string{"\x16\x03\x01\x02\x00\x01"}, "HTTP/1.1 400 Bad Request"}, // TLS
			{[]string{"get / HTTP/1.0"}, ""},
			{[]string{"GE", "T /healthz HTTP/1.0\r\n\r\n"}, "HTTP/1.0 200 OK"},
		} {
			c := memnet.Dial(t, address)
			for _, part := range tt.parts {
				if _, err := c.Write([]byte(part)); err != nil {
					t.Fatal(err)
				}
			}
			c.SetReadDeadline(time.Now().Add(4 * time.Second)) // shorter than the server's header timeout
			got, err := io.ReadAll(c)
			if line, _, _ := strings.Cut(string(got), "\r\n"); line != tt.want || err != nil {
				t.Errorf("%q: got %q, %v, want %q", tt.parts, line, err, tt.want)
			}
			c.Close()
		}
		stop()
	})
}

// A client that disconnects, or whose TLS handshake fails, must not be logged as having timed out.
func TestLogGivesReasonForClosedConnection(t *testing.T) {
	for name, c := range map[string]struct {
		tls  bool
		want string
	}{
		"plain": {false, "the client left before it had sent a request"},
		"TLS":   {true, "TLS handshake failed"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			lines := make(chan string, 16)
			config := floehttp.Config{Cluster: apitest.NewGroup(), Nodes: &nodes{}, Log: hclog.New(&hclog.LoggerOptions{Output: lineWriter(lines)})}
			if c.tls {
				config.TLS = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return nil, errors.New("none") }}
			}
			s := fakenode.NewServer(config)
			address, stop := listen(t, s)
			nc := memnet.Dial(t, address)
			if c.tls {
				_ = tls.Client(nc, &tls.Config{InsecureSkipVerify: true}).Handshake() // expected to fail
			} else if _, err := nc.Write([]byte("GET / HT")); err != nil {
				t.Fatal(err)
			}
			nc.Close()
			for deadline := time.After(10 * time.Second); ; {
				select {
				case line := <-lines:
					if !strings.Contains(line, "connection closed") {
						continue
					}
					if !strings.Contains(line, c.want) {
						t.Errorf("got %s", line)
					}
				case <-deadline:
					t.Error("no \"connection closed\" line was logged")
				}
				break
			}
			stop()
		})
	}
}

// lineWriter sends each write to a channel.
type lineWriter chan<- string

func (w lineWriter) Write(b []byte) (int, error) {
	w <- string(b)
	return len(b), nil
}
