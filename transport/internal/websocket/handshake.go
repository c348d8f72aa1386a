package websocket

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/gobwas/ws"
)

const (
	subprotocol = "ice.zeroc.com"
	// maxHandshake limits the peer's opening request or response, in bytes.
	maxHandshake = 16 << 10
)

// Accept performs the server's side of the opening handshake, for any path.
// The caller sets the deadline. If the client sends an Origin header, an error of checkOrigin refuses the client.
func Accept(nc net.Conn, checkOrigin func(origin string) error) (*Conn, error) {
	var offered, found bool
	upgrader := ws.Upgrader{
		Protocol: func(name []byte) bool {
			offered, found = true, strings.EqualFold(string(name), subprotocol)
			return found
		},
		OnBeforeUpgrade: func() (ws.HandshakeHeader, error) {
			if offered && !found {
				return nil, ws.RejectConnectionError(ws.RejectionStatus(http.StatusBadRequest),
					ws.RejectionReason("WebSocket protocol is not "+subprotocol))
			}
			return nil, nil
		},
	}
	return accept(nc, upgrader, checkOrigin)
}

// accept reads the opening request and responds as upgrader says. A request with an Origin header gets 403 if
// checkOrigin returns an error for the header's value, and accept returns that error.
func accept(nc net.Conn, upgrader ws.Upgrader, checkOrigin func(origin string) error) (*Conn, error) {
	var refusal error
	upgrader.OnHeader = func(key, value []byte) error {
		if strings.EqualFold(string(key), "Origin") {
			refusal = checkOrigin(string(value))
		}
		if refusal != nil {
			return ws.RejectConnectionError(ws.RejectionStatus(http.StatusForbidden),
				ws.RejectionReason("the origin is not allowed"))
		}
		return nil
	}

	c := newConn(nc, ws.StateServerSide)
	if first, err := c.in.Peek(1); err == nil && (first[0] < 'A' || first[0] > 'Z') {
		return nil, errors.New("opening request: not HTTP")
	}
	if _, err := upgrader.Upgrade(&handshake{conn: c}); err != nil {
		return nil, cmp.Or(refusal, fmt.Errorf("opening request: %w", err))
	}
	return c, nil
}

var originSyntax = regexp.MustCompile(`^([^:/\s]+)://([^/?#@\s]+)/?$`)

// CanonicalOrigin returns a web origin in lower case and without a default port, or "" if text is not an origin.
func CanonicalOrigin(text string) string {
	m := originSyntax.FindStringSubmatch(strings.ToLower(text))
	if m == nil {
		return ""
	}
	return m[1] + "://" + strings.TrimSuffix(m[2], map[string]string{"http": ":80", "https": ":443"}[m[1]])
}

// Open performs the client's side of the opening handshake. The caller sets
// the deadline.
func Open(nc net.Conn, host, resource string) (*Conn, error) {
	if strings.ContainsAny(resource, " \r\n") {
		return nil, fmt.Errorf("websocket: resource %q contains white space", resource)
	}
	// Ice sends the resource verbatim, as an opaque URL does.
	target := &url.URL{Host: host, Opaque: "/" + strings.TrimLeft(resource, "/")}
	c := newConn(nc, ws.StateClientSide)
	dialer := ws.Dialer{Protocols: []string{subprotocol}}
	if _, _, err := dialer.Upgrade(&handshake{conn: c}, target); err != nil {
		return nil, fmt.Errorf("websocket: upgrade: %w", err)
	}
	return c, nil
}

// handshake wraps the connection for the library's handshake code, which has no size limit and reads ahead. It returns
// one byte per read, so that frames after the HTTP header stay in the connection's buffer.
type handshake struct {
	conn *Conn
	read int
}

func (h *handshake) Read(p []byte) (int, error) {
	h.read++
	if h.read > maxHandshake {
		return 0, fmt.Errorf("header is larger than %d bytes", maxHandshake)
	}
	return h.conn.in.Read(p[:min(len(p), 1)])
}

func (h *handshake) Write(p []byte) (int, error) { return h.conn.Conn.Write(p) }
