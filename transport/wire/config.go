package wire

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/internal/listen"
	"floe/transport/resolve"
)

// Defaults of [Options] and the limits of a listener.
const (
	DefaultHandshakeTimeout = 5 * time.Second
	DefaultStallTimeout     = 5 * time.Second
	DefaultSendTimeout      = 60 * time.Second
	DefaultIdleTimeout      = 60 * time.Second
	DefaultCallTimeout      = 30 * time.Second
	DefaultKeepAlive        = time.Second
	DefaultPeerTimeout      = 4 * time.Second
	DefaultMaxFrame         = 16 << 20
	DefaultMaxInFlight      = 1024

	// DefaultMaxConns limits the open TCP connections of one listener.
	DefaultMaxConns = listen.MaxConns
	// DefaultMaxConnsPerClient limits the connections from one IP address. Loopback addresses are exempt.
	DefaultMaxConnsPerClient = listen.PerAddress
	// DefaultMaxHandlers limits the RPC handlers that run concurrently on one port.
	DefaultMaxHandlers = 4096
)

// Options are the settings that both ends of a connection share. The zero
// value of each field means its default. All nodes and clients of a cluster
// should agree on MaxFrame, KeepAlive and PeerTimeout.
type Options struct {
	// HandshakeTimeout limits each step of a dial: connecting, TLS and the preambles. It also limits the wait for
	// the preamble of an accepted connection (5 s).
	HandshakeTimeout time.Duration
	// StallTimeout is how long a partly transferred frame may make no progress before its connection is closed (5 s).
	// An open stream uses PeerTimeout instead.
	StallTimeout time.Duration
	// SendTimeout is how long a stream's write may wait for a peer that is
	// alive but reads nothing (60 s).
	SendTimeout time.Duration
	// IdleTimeout is how long an RPC connection without calls stays open (60 s).
	IdleTimeout time.Duration
	// CallTimeout limits a call whose context has no deadline (30 s).
	CallTimeout time.Duration
	// KeepAlive is how long a stream may be idle before a keep-alive frame is sent (1 s).
	KeepAlive time.Duration
	// PeerTimeout is how long a stream may receive nothing before it is stalled (4 s). It is closed after five
	// times that. It must exceed KeepAlive.
	PeerTimeout time.Duration
	// MaxFrame is the largest RPC body or stream frame, in bytes (16 MiB).
	MaxFrame int
	// MaxInFlight is how many calls one connection carries at a time (1024).
	MaxInFlight int
	// BulkCall is the body size above which calls use a second connection, so that small calls do not time out behind
	// them on a slow link. Zero disables the second connection.
	BulkCall int

	// WrapDialled and WrapAccepted add TLS. They receive each new TCP connection before any byte is exchanged, and
	// return the connection to use. As in crypto/tls, the handshake should run in the first Read or Write, where
	// HandshakeTimeout limits it. If they are nil, data is sent in checksummed records over plain TCP (see DESIGN.md).
	WrapDialled  func(conn net.Conn, address string) net.Conn
	WrapAccepted func(conn net.Conn) net.Conn
	// Abroad reports whether method may be called across clusters, in either direction. If it is nil, none may. Apart
	// from link connections, all other traffic between clusters is refused. A connection counts as cross-cluster if the
	// value from WrapDialled or WrapAccepted has an Abroad() bool method that returns true after the handshake.
	Abroad func(method string) bool
	// Vouch, if set, responds to [Port.AskToVouch] in place of the port's handler. It must not block.
	Vouch func(caller net.Addr, request []byte) (reply []byte)

	// dial opens a TCP connection; tests replace it.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Config configures [Listen].
type Config struct {
	Options

	// Bind is the "host:port" to listen on. The host may be empty or an
	// unspecified address; see Advertise. Port 0 picks one that is free for
	// both TCP and UDP.
	Bind string
	// Advertise is the "host:port" at which peers reach this port. It defaults to the bound address or, if that is a
	// wildcard, to the host's only usable interface address. Port 0 means the bound port.
	Advertise string
	// Flag is the name that error messages use for the Bind setting ("--peer").
	Flag string
	// Admit, if set, decides from which addresses connections and datagrams are accepted. It must not block. The port
	// then also dials from its bound address, by which peers with the same restriction know it.
	Admit func(from netip.Addr) bool
	// CallsOnly, if set, reports whether an admitted address is limited to connections for calls. It must not block.
	CallsOnly func(from netip.Addr) bool
	// Count, if set, wraps each accepted connection to count its traffic.
	Count func(conn net.Conn) net.Conn
	// Log receives messages for the operator. It may be nil.
	Log hclog.Logger

	// These limits default to DefaultMaxConns, DefaultMaxConnsPerClient and DefaultMaxHandlers.
	MaxConns          int
	MaxConnsPerClient int
	MaxHandlers       int

	// interfaces lists the host's addresses; tests replace it.
	interfaces func() ([]netip.Addr, error)
}

func (o Options) withDefaults() Options {
	setDefault(&o.HandshakeTimeout, DefaultHandshakeTimeout)
	setDefault(&o.StallTimeout, DefaultStallTimeout)
	setDefault(&o.SendTimeout, DefaultSendTimeout)
	setDefault(&o.IdleTimeout, DefaultIdleTimeout)
	setDefault(&o.CallTimeout, DefaultCallTimeout)
	setDefault(&o.KeepAlive, DefaultKeepAlive)
	setDefault(&o.PeerTimeout, DefaultPeerTimeout)
	setDefault(&o.MaxFrame, DefaultMaxFrame)
	setDefault(&o.MaxInFlight, DefaultMaxInFlight)
	if o.dial == nil {
		o.dial = new(resolve.Dialer).DialContext
	}
	return o
}

func (c Config) withDefaults() Config {
	c.Options = c.Options.withDefaults()
	setDefault(&c.Flag, "--peer")
	setDefault(&c.MaxConns, DefaultMaxConns)
	setDefault(&c.MaxConnsPerClient, DefaultMaxConnsPerClient)
	setDefault(&c.MaxHandlers, DefaultMaxHandlers)
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	if c.interfaces == nil {
		c.interfaces = interfaceAddrs
	}
	return c
}

// setDefault sets *field to value if it is zero.
func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
