package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"time"

	"floe/transport/ice/proto"
	"floe/transport/internal/websocket"
)

// maxUnsent limits the data that the kernel buffers for a slow subscriber. That data is outside the memory budget and
// cannot be saved at shutdown.
const maxUnsent = 256 << 10

// dial connects to an address and waits for the peer's ValidateConnection.
func (c *Client) dial(a address) (*conn, error) {
	if entrance, relays := c.entrance(a.resource); a.kind == endpointPeer && relays {
		conn, err := c.dialThrough(entrance, a)
		if err != nil { // not wrapped, because a load balancer's refusal says nothing about the node
			return nil, fmt.Errorf("connect to %s through %s: %v", a.hostPort(), entrance, err)
		}
		return conn, nil
	}
	raw, err := c.dialRaw(a)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", a.hostPort(), err)
	}
	if a.datagram() {
		return newConn(c, a, raw, raw), nil
	}
	limitUnsent(raw, maxUnsent)
	nc, progress := raw, &progressConn{Conn: raw, timeout: c.config.SendTimeout}
	if a.kind != endpointPeer {
		progress.timeout = cmp.Or(c.config.Timeouts.Stall, progress.timeout)
	}
	if a.kind != proto.EndpointTCP {
		nc = progress
	}
	// An Ice adapter that is not yet active accepts connections but does not validate them.
	raw.SetDeadline(time.Now().Add(c.config.SendTimeout))
	release := context.AfterFunc(c.ctx, func() { raw.Close() })
	nc, err = c.handshake(a, nc)
	canceled := !release()
	if canceled || err != nil {
		raw.Close()
		return nil, fmt.Errorf("connect to %s: %w", a.hostPort(), cmp.Or(err, ErrClosed))
	}
	nc.SetDeadline(time.Time{})
	if a.kind != proto.EndpointTCP && a.kind != endpointPeer { // TLS and WebSocket serialize their writes
		progress.useRawCalls()
	}
	progress.owner = newConn(c, a, raw, nc)
	return progress.owner, nil
}

// isRelayed reports whether a is dialed through a shared address.
func (c *Client) isRelayed(a address) bool {
	if a.kind != endpointPeer {
		return false
	}
	_, relays := c.entrance(a.resource)
	return relays
}

// steppedConn gives each step of a handshake its own time limit. A step is a write and the response to it.
type steppedConn struct {
	net.Conn
	limit time.Duration // zero after the handshakes
}

func (s *steppedConn) Write(p []byte) (int, error) {
	if s.limit > 0 {
		s.SetReadDeadline(time.Now().Add(s.limit))
	}
	return s.Conn.Write(p)
}

// dialThrough connects to a node of another cluster through that cluster's shared address. The connect timeout also
// applies to each step of the handshakes, because the next attempt may be relayed by a healthier node.
func (c *Client) dialThrough(entrance string, a address) (*conn, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.config.ConnectTimeout)
	defer cancel()
	raw, err := c.dialContext(ctx, "tcp", entrance)
	if err != nil {
		return nil, err
	}
	release := context.AfterFunc(c.ctx, func() { raw.Close() })
	progress := &progressConn{Conn: raw, timeout: c.config.SendTimeout}
	stepped := &steppedConn{progress, c.config.ConnectTimeout}
	nc, via, err := c.config.Entrances.OpenRelay(stepped, entrance, a.resource, a.hostPort())
	if err == nil {
		err = awaitValidate(nc)
	}
	canceled := !release()
	if canceled || err != nil {
		raw.Close()
		return nil, cmp.Or(err, ErrClosed)
	}
	stepped.limit = 0
	raw.SetReadDeadline(time.Time{})
	conn := newConn(c, a, raw, nc)
	conn.via = via
	progress.owner = conn
	return conn, nil
}

func (c *Client) dialRaw(a address) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.config.ConnectTimeout)
	defer cancel()
	if a.datagram() {
		return c.dialContext(ctx, "udp", a.hostPort())
	}
	return c.dialContext(ctx, "tcp", a.hostPort())
}

// handshake performs the TLS, WebSocket and Ice handshakes. It returns the outermost connection, even with an error.
func (c *Client) handshake(a address, nc net.Conn) (net.Conn, error) {
	if a.kind == endpointPeer {
		opened, err := c.config.PeerPorts.OpenLink(nc, a.resource, a.hostPort())
		if err != nil {
			return nc, err
		}
		nc = opened
	}
	if a.secure() {
		secured, err := c.secure(a, nc)
		if err != nil {
			return nc, err
		}
		nc = secured
	}
	if a.kind == proto.EndpointWS || a.kind == proto.EndpointWSS {
		upgraded, err := websocket.Open(nc, a.hostPort(), a.resource)
		if err != nil {
			return nc, err
		}
		nc = upgraded
	}
	return nc, awaitValidate(nc)
}

func (c *Client) secure(a address, nc net.Conn) (net.Conn, error) {
	var config *tls.Config
	switch {
	case c.config.TLSFor != nil:
		config = c.config.TLSFor(a.host).Clone()
	case c.config.TLS != nil:
		config = c.config.TLS().Clone()
	default:
		return nil, errNoTLS
	}
	if config.ServerName == "" {
		config.ServerName = a.host
	}
	secured := tls.Client(nc, config)
	return secured, secured.Handshake()
}

// awaitValidate reads the first message of a server.
func awaitValidate(nc net.Conn) error {
	var b [proto.HeaderSize]byte
	if _, err := io.ReadFull(nc, b[:]); err != nil {
		return fmt.Errorf("no ValidateConnection: %w", err)
	}
	h, err := proto.ParseHeader(b[:], proto.HeaderSize)
	if err != nil {
		return err
	}
	if h.Type != proto.MessageValidateConnection {
		return fmt.Errorf("%w: %v instead of ValidateConnection", proto.ErrProtocol, h.Type)
	}
	return nil
}
