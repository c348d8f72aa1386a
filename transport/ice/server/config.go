package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/ice/proto"
	"floe/transport/internal/auth"
	"floe/transport/internal/httpguard"
	"floe/transport/internal/listen"
	"floe/transport/internal/websocket"
)

// Config configures a [Server]. Zero values select the defaults, which are given in parentheses.
type Config struct {
	// Objects locates servants. It is required.
	Objects Objects
	// Allow, if set, authorizes each request. Its error is sent to the client as described at [AppendError].
	Allow func(r *Request, s Servant) error
	// Verify, if set, checks a client certificate that the handshake requested but did not verify. If it returns an
	// error, the client is served as one without a certificate.
	Verify func(chain []*x509.Certificate) error
	// BadCertificate, if set, is told of each client whose handshake fails for a missing or unacceptable certificate.
	BadCertificate func(from netip.Addr, err error)
	// Authorizer, if set, provides [Request.Access]. A connection is closed when its certificate is no longer valid.
	Authorizer *auth.Authorizer
	// Hold, if set, may delay the requests of a new connection, which is validated and gets heartbeats meanwhile. If it
	// returns false, the connection is closed and its twoway requests are not executed.
	Hold func(ctx context.Context) bool
	// AwaitStart, if set, gets the number of oneway requests that such a connection has left behind. They are executed
	// when it returns true, and dropped otherwise.
	AwaitStart func(ctx context.Context, events int) bool
	// HeldDropped, if set, gets the number of oneway requests that such a connection has lost.
	HeldDropped func(events int)
	// Missing, if set, gets each oneway request whose object does not exist. It must not block or retain the request.
	Missing func(r *Request)
	// NewSession, if set, creates the [Session] of each connection.
	NewSession func() Session
	// Log may be nil.
	Log hclog.Logger
	// MessageSizeMax limits a message with its header, in bytes, before and after decompression (1 MiB, as in Ice).
	MessageSizeMax int
	// Heartbeat is the time without a write after which a heartbeat is sent (25s).
	Heartbeat time.Duration
	// FrameTimeout limits a stall in the middle of a message, and the TLS and WebSocket handshakes (60s, as in Ice).
	FrameTimeout time.Duration
	// WriteTimeout limits one write to a client (60s).
	WriteTimeout time.Duration
	// BatchTimeout limits the total time for the requests of one batch, which run sequentially and block the connection
	// (60s).
	BatchTimeout time.Duration
	// CloseTimeout is how long to wait, after CloseConnection, for the client's next message or its close (2s).
	CloseTimeout time.Duration
	// Connections limits the connections of one listener (4096).
	Connections int
	// PerAddress limits the connections from one non-loopback address to one listener (256).
	PerAddress int
	// InFlight limits the concurrent requests of one connection. At the limit, the server stops reading it (1024).
	InFlight int
	// Dispatches limits the concurrent requests of the server (8192).
	Dispatches int
}

// Objects locates the objects that a server serves. It must be safe for concurrent use.
type Objects interface {
	// Locate returns the servant for id, or nil if there is no such object. It must not block.
	Locate(id proto.Identity) Servant
	// Refresh is called when Locate has found nothing, before the client is told so. It waits for a limited time until
	// Locate knows all objects that were created before the call, and reports whether to call Locate again.
	Refresh(ctx context.Context, id proto.Identity) bool
}

// Session is state that the inline requests of one connection share. Only the connection's goroutine uses it. That
// goroutine calls Flush after the requests from one read, and before it blocks.
type Session interface{ Flush() }

// Transport describes the layers between a listener and the Ice protocol.
type Transport struct {
	// Name names the listener in logs and counters ("tcp", "wss", ...).
	Name string
	// TLS, if set, selects ssl or wss.
	TLS *tls.Config
	// StaysSecure asks servants to give the clients no proxy that could lead them to a plaintext stream.
	StaysSecure bool
	// WebSocket selects ws or wss. Any request path is accepted.
	WebSocket bool
	// Origins, unless empty, lists the web origins that may open a WebSocket, separated by spaces. They are in lower
	// case and have no default port.
	Origins string
	// LocalPages admits only the web pages of loopback and of PageHosts, where "*" admits all.
	LocalPages bool
	PageHosts  []string
}

// checkOrigin returns an error unless a web page may open a WebSocket.
func (t Transport) checkOrigin(origin string) error {
	if t.LocalPages {
		return httpguard.CheckPage(origin, t.PageHosts)
	}
	if t.Origins != "" && !slices.Contains(strings.Fields(t.Origins), websocket.CanonicalOrigin(origin)) {
		return fmt.Errorf("the origin %.300q is not in AllowedOrigins", origin)
	}
	return nil
}

func (c Config) withDefaults() Config {
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	c.MessageSizeMax = cmp.Or(c.MessageSizeMax, proto.DefaultMaxSize)
	c.Heartbeat = cmp.Or(c.Heartbeat, 25*time.Second)
	c.FrameTimeout = cmp.Or(c.FrameTimeout, 60*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 60*time.Second)
	c.BatchTimeout = cmp.Or(c.BatchTimeout, 60*time.Second)
	c.CloseTimeout = cmp.Or(c.CloseTimeout, 2*time.Second)
	c.Connections = cmp.Or(c.Connections, listen.MaxConns)
	c.PerAddress = cmp.Or(c.PerAddress, listen.PerAddress)
	c.InFlight = cmp.Or(c.InFlight, 1024)
	c.Dispatches = cmp.Or(c.Dispatches, 8192)
	return c
}
