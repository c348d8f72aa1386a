package rpc

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/virtual"
)

func request(node, cluster string, body []byte) []byte {
	return append(encodeHeader(node, cluster), body...)
}

func TestHeaderRoundTrip(t *testing.T) {
	for _, body := range []string{"", "x", "a body"} {
		node, cluster, got, err := decodeHeader(request("n1", "c1", []byte(body)))
		if err != nil || node != "n1" || cluster != "c1" || string(got) != body {
			t.Errorf("got %q, %q, %q, %v", node, cluster, got, err)
		}
	}
	for _, bad := range []string{"", "\x01", "\x02\x02n1\x00", "\x01\x02n", "\x01\x00\x00", "\x01\x02n1\x05c", "\x01\x02a/\x00"} {
		if _, _, _, err := decodeHeader([]byte(bad)); err == nil {
			t.Errorf("decodeHeader(%q) succeeded, want an error", bad)
		}
	}
}

func FuzzDecodeHeader(f *testing.F) {
	f.Add(request("n1", "", nil))
	f.Add(request("n1", "8d0c1e9e-4a55-4c11-9d2b-0a6f6b0c5a11", []byte("{}")))
	f.Fuzz(func(t *testing.T, b []byte) {
		node, cluster, body, err := decodeHeader(b)
		if err == nil && !bytes.Equal(request(node, cluster, body), b) {
			t.Errorf("%q decodes to %q %q %q, which does not encode back to it", b, node, cluster, body)
		}
	})
}

// certified is the address of a peer with a TLS certificate.
type certified struct {
	net.Addr
	id string
}

func (c certified) NodeID() string { return c.id }

// A call whose claimed node id differs from its certificate is refused, and logged at a limited rate.
func TestCallsAreBoundToCertificates(t *testing.T) {
	var log strings.Builder
	n := &Endpoint{Log: hclog.New(&hclog.LoggerOptions{Output: &log})}
	at := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 4711}
	for range 3 {
		_, err := n.Serve(t.Context(), certified{at, "n2"}, "m", request("n3", "c", nil))
		if CodeOf(err) != CodeInvalid || !strings.Contains(err.Error(), "certificate belongs to node n2, not n3") {
			t.Errorf("got %v", err)
		}
	}
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "peer=127.0.0.1:4711") || !strings.Contains(got, "claims=n3") {
		t.Errorf("log %q", got)
	}
	for _, from := range []net.Addr{certified{at, "n3"}, at} {
		if _, err := n.Serve(t.Context(), from, "m", request("n3", "c", nil)); CodeOf(err) != CodeUnknownMethod {
			t.Errorf("got %v", err)
		}
	}
}

func TestIsNotLeaderIgnoresOtherRefusalsWithTheSameCode(t *testing.T) {
	for text, want := range map[string]bool{"call: " + ErrNotLeader.Text: true, "node n1 leads, but has halted": false} {
		if got := IsNotLeader(decodeRefusal(Refuse(CodeNotLeader, "%s", text))); got != want {
			t.Errorf("IsNotLeader(%q) = %v, want %v", text, got, want)
		}
	}
}

func TestJSONCallIsLimitedInBothDirections(t *testing.T) {
	appendDot := JSON(func(_ context.Context, _, text string) (string, error) {
		if text == "" {
			return "", ErrNotLeader
		}
		return text + ".", nil
	})
	call := func(ctx context.Context, _, _ string, body []byte) ([]byte, error) { return appendDot(ctx, "n1", body) }
	ofSize := func(n int) string { return strings.Repeat("x", n-len(`""`)) }
	for want, request := range map[string]any{
		"<nil>": ofSize(maxJSONBytes - 1), "reply is too large": ofSize(maxJSONBytes), "request is too large": ofSize(maxJSONBytes + 1),
		"decode request": 7, "unsupported type": call, textNotLeader: "",
	} {
		if _, err := Invoke[string](t.Context(), call, "n2", "m", request); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error = %v, want %s", err, want)
		}
	}
}

func TestGatherSeparatesRepliesFromTimeouts(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		replies, failed := Gather(t.Context(), time.Second, []string{"hangs", "n2"}, func(ctx context.Context, id string) (string, error) {
			if id == "hangs" {
				<-ctx.Done()
			}
			return id, ctx.Err()
		})
		if got := fmt.Sprint(replies, failed); got != "map[n2:n2] map[hangs:context deadline exceeded]" {
			t.Errorf("replies and errors = %s", got)
		}
	})
}
