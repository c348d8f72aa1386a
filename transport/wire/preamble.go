package wire

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"syscall"
)

// Each side sends a preamble: magic, version, kind and status.
//
// The first byte has its top bit set and is not a TLS record type, so it differs from every HTTP method, "IceP" and a
// TLS hello. Read as an RMR frame length, the magic is negative or over a gigabyte.
const (
	preambleSize = 8
	magic        = "\xf1FLOE"
	version      = 2
)

// kind identifies the protocol that a connection carries.
type kind byte

const (
	kindRaft   kind = 1
	kindGossip kind = 2
	kindRPC    kind = 3
	kindEvents kind = 4
	kindLink   kind = 5
	kindRelay  kind = 6
)

func (k kind) String() string {
	switch k {
	case kindRaft:
		return "raft"
	case kindGossip:
		return "gossip"
	case kindRPC:
		return "rpc"
	case kindEvents:
		return "events"
	case kindLink:
		return "link"
	case kindRelay:
		return "relay"
	}
	return fmt.Sprintf("kind %d", byte(k))
}

// status is the acceptor's verdict on a preamble. A dialer always sends statusOK.
type status byte

const (
	statusOK      status = 0
	statusVersion status = 1 // the acceptor does not speak this version
	statusKind    status = 2 // the acceptor does not know this kind
	statusClosed  status = 3 // the kind is known, but is not being served at the moment
)

// errNoPreamble means that the peer speaks another protocol.
var errNoPreamble = errors.New("not floe's peer protocol")

// errTLS means that the peer speaks TLS and this side does not.
var errTLS = fmt.Errorf("%w: it looks like TLS; "+
	"start either all nodes or none with --tls-ca, --tls-cert and --tls-key", errNoPreamble)

// errHTTP means that the peer is an HTTP server.
var errHTTP error = httpPortError{}

type httpPortError struct{}

func (httpPortError) Error() string {
	return "that is an HTTP port; use the node's peer port, which is 7400 unless --peer says otherwise"
}

// WrongPort is a marker method, like [NotSentError.NotSent].
func (httpPortError) WrongPort() bool { return true }

// httpResponse is the start of every HTTP/1 response.
const httpResponse = "HTTP/"

// TLS record types that can come first: an alert in response to non-TLS input, or a hello.
const (
	recordAlert     = 0x15
	recordHandshake = 0x16
)

// preamble is one decoded preamble.
type preamble struct {
	version byte
	kind    kind
	status  status
}

func (p preamble) bytes() [preambleSize]byte {
	var b [preambleSize]byte
	copy(b[:], magic)
	b[5], b[6], b[7] = p.version, byte(p.kind), byte(p.status)
	return b
}

func parsePreamble(b []byte) (preamble, error) {
	if len(b) != preambleSize || string(b[:len(magic)]) != magic {
		return preamble{}, errNoPreamble
	}
	return preamble{version: b[5], kind: kind(b[6]), status: status(b[7])}, nil
}

// readPreamble reads exactly one preamble from r, and returns the number of bytes read. It fails as soon as the input
// differs from the magic, without waiting for all eight bytes.
func readPreamble(r io.Reader) (p preamble, n int, err error) {
	var b [preambleSize]byte
	for n < len(b) {
		m, err := r.Read(b[n:])
		n += m
		seen := min(n, len(magic))
		if string(b[:seen]) != magic[:seen] {
			if b[0] == recordAlert || b[0] == recordHandshake {
				return preamble{}, n, errTLS
			}
			if string(b[:seen]) == httpResponse {
				return preamble{}, n, errHTTP
			}
			return preamble{}, n, errNoPreamble
		}
		if err != nil && n < len(b) {
			return preamble{}, n, unexpectedEOF(err, n)
		}
	}
	p, err = parsePreamble(b[:])
	return p, n, err
}

// unexpectedEOF converts EOF to io.ErrUnexpectedEOF if n bytes, more than zero, were already read.
func unexpectedEOF(err error, n int) error {
	if n > 0 && errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// These errors mean that the acceptor closed the connection: errClosedOnWrite before the preamble was written, which
// includes the TLS handshake, and errClosedOnRead before it responded.
var (
	errClosedOnWrite = errors.New("closed by the peer before it took a byte")
	errClosedOnRead  = error(hangUpError{})
)

type hangUpError struct{}

func (hangUpError) Error() string { return "closed by the peer before it answered" }

// HungUp returns true. It is a marker method, like [NotSentError.NotSent].
func (hangUpError) HungUp() bool { return true }

// closedByPeer reports whether err means that the peer closed or reset the connection.
func closedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// addCloseHint adds the likely causes to err if the peer closed the connection without responding. encrypted is
// whether this side uses TLS.
func addCloseHint(err error, encrypted bool) error {
	const or = "or it is at its connection limit, or it does not admit this host, or it is not a peer port (7400 by default)"
	switch {
	case !errors.Is(err, errClosedOnWrite) && !errors.Is(err, errClosedOnRead):
		return err
	case !encrypted:
		return fmt.Errorf("%w: perhaps it speaks TLS, and this side was started without "+
			"--tls-ca, --tls-cert and --tls-key; %s", errClosedOnRead, or)
	case errors.Is(err, errClosedOnWrite):
		return fmt.Errorf("%w: perhaps it speaks no TLS, as it was started without "+
			"--tls-ca, --tls-cert and --tls-key, and this side with them; %s", errClosedOnRead, or)
	}
	return fmt.Errorf("%w: perhaps it rejects this side's certificate; %s", errClosedOnRead, or)
}

// greet performs the dialer's side of the handshake. It returns once the acceptor has confirmed the connection, so a
// failure here means that no request was sent.
func greet(rw io.ReadWriter, k kind) error {
	if err := sendGreeting(rw, k); err != nil {
		return err
	}
	return awaitGreeting(rw, k)
}

// sendGreeting writes the dialer's preamble. With TLS, this first write performs the TLS handshake.
func sendGreeting(rw io.ReadWriter, k kind) error {
	hello := preamble{version: version, kind: k}.bytes()
	switch _, err := rw.Write(hello[:]); {
	case handshakeFoundHTTP(rw, err):
		return errHTTP
	case closedByPeer(err):
		return errClosedOnWrite
	case err != nil:
		return fmt.Errorf("send preamble: %w", err)
	}
	return nil
}

// awaitGreeting reads the acceptor's preamble.
func awaitGreeting(rw io.ReadWriter, k kind) error {
	response, n, err := readPreamble(rw)
	if closedByPeer(err) && n == 0 {
		return errClosedOnRead
	}
	if errors.Is(err, errHTTP) {
		return err
	}
	if errors.Is(err, errNoPreamble) {
		return fmt.Errorf("%w: name a peer port, which is 7400 unless set", err)
	}
	if err != nil {
		return fmt.Errorf("read preamble: %w", err)
	}
	return response.refusal(k)
}

// handshakeFoundHTTP reports whether the TLS handshake of conn, which ended with err, shows that the peer is an HTTP
// server: it responded in plaintext HTTP, or selected HTTP by ALPN, which no peer port does.
func handshakeFoundHTTP(conn any, err error) bool {
	if notTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return string(notTLS.RecordHeader[:]) == httpResponse
	}
	c, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	return ok && c.ConnectionState().NegotiatedProtocol == "http/1.1"
}

// refusal interprets p as the response to a preamble of kind k. It returns nil if p accepts it.
func (p preamble) refusal(k kind) error {
	switch {
	case p.status == statusOK && p.kind == k && p.version == version:
		return nil
	case p.status == statusVersion:
		return fmt.Errorf("peer speaks wire version %d, this program %d", p.version, version)
	case p.status == statusKind:
		return fmt.Errorf("peer does not know %s connections", k)
	case p.status == statusClosed:
		return &NotNowError{k.String()}
	}
	return fmt.Errorf("peer answered with version %d, %s, status %d", p.version, p.kind, byte(p.status))
}
