package server

import (
	"context"
	"crypto/x509"
	"errors"
	"net/netip"

	"floe/transport/ice/proto"
	"floe/transport/internal/auth"
)

// Servant handles the requests to one object. It must be safe for concurrent use. [Interface.Bind] creates one.
type Servant interface {
	// Inline reports whether Dispatch never blocks for r, so that the connection's goroutine may run it.
	Inline(r *Request) bool
	// Dispatch executes r and appends a complete reply message to dst. The reply to a oneway request is discarded.
	// Dispatch must not retain r or any of its slices.
	Dispatch(ctx context.Context, r *Request, dst []byte) []byte
}

// Lasting is a servant that a connection may cache for as long as it is alive.
type Lasting interface {
	Servant
	// Alive reports whether the object still exists.
	Alive() bool
}

// Request is a decoded request together with information about its client.
type Request struct {
	proto.Request
	peer    string
	session Session
	addr    netip.AddrPort // set for a datagram
	client  client         // set for a connection

	sizeLimit int
	failOver  error // see FailOver
	conn      *conn // set for the inline requests of a connection
}

// client identifies the remote end of a connection.
type client struct {
	addr netip.Addr
	// certified is set if the client presented a verified certificate, and name is then its common name.
	certified bool
	name      string
	leaf      *x509.Certificate // nil unless this package saw the handshake
	access    *auth.Session

	staysSecure bool
}

// StaysSecure returns that field of the listener's [Transport].
func (r *Request) StaysSecure() bool { return r.client.staysSecure }

// Access returns the client's session with Config.Authorizer, or nil if that is not set.
func (r *Request) Access() *auth.Session { return r.client.access }

// From returns the client's IP address, or the zero value if it has none.
func (r *Request) From() netip.Addr {
	if r.addr.IsValid() {
		return r.addr.Addr().WithZone("")
	}
	return r.client.addr.WithZone("")
}

// Certificate returns the common name in the client's certificate, and whether the client presented one. Clients do so
// only if Transport.TLS requests it.
func (r *Request) Certificate() (name string, shown bool) { return r.client.name, r.client.certified }

// Leaf returns the certificate that the client presented in a TLS handshake with this server, or nil.
func (r *Request) Leaf() *x509.Certificate { return r.client.leaf }

// Session returns the connection's Session. It is nil without Config.NewSession, and for requests in their own
// goroutine.
func (r *Request) Session() Session { return r.session }

// SizeLimit returns the size of the largest message that the connection of an inline request accepts.
func (r *Request) SizeLimit() int { return r.sizeLimit }

// Peer returns the client's address for logs and messages.
func (r *Request) Peer() string {
	if r.peer == "" && r.addr.IsValid() {
		return r.addr.String()
	}
	return r.peer
}

// Encoding returns the encoding version of the parameters.
func (r *Request) Encoding() proto.Version { return proto.EncapsulationVersion(r.Encaps) }

// AppendError appends the reply for err. A *proto.UserException, *proto.NotExistError or *proto.UnknownError is sent as
// such. A malformed parameter or an unsupported encoding becomes UnknownLocalException, and any other error becomes
// UnknownException.
func AppendError(dst []byte, r *Request, err error) []byte {
	if user, ok := errors.AsType[*proto.UserException](err); ok {
		return proto.AppendUserException(dst, r.ID, r.Encoding(), user)
	}
	if missing, ok := errors.AsType[*proto.NotExistError](err); ok {
		return proto.AppendReply(dst, &proto.Reply{ID: r.ID, Status: missing.Status,
			Identity: missing.Identity, Facet: missing.Facet, Operation: missing.Operation})
	}
	if unknown, ok := errors.AsType[*proto.UnknownError](err); ok {
		return proto.AppendUnknown(dst, r.ID, unknown.Status, unknown.Text)
	}
	if badParameters(err) {
		return proto.AppendUnknown(dst, r.ID, proto.StatusUnknownLocalException, err.Error())
	}
	return proto.AppendUnknown(dst, r.ID, proto.StatusUnknownException, err.Error())
}

func badParameters(err error) bool {
	var decode *proto.DecodeError
	var encoding *proto.UnsupportedEncodingError
	return errors.As(err, &decode) || errors.As(err, &encoding) || errors.Is(err, proto.ErrEncapsulation)
}

// maxCachedServants limits a connection's servant cache, which is cleared when it is full.
const maxCachedServants = 64

// servantCache holds the [Lasting] servants that a connection has used.
type servantCache struct{ all map[proto.Identity]Lasting }

// find returns the cached servant for id if it is still alive, or nil.
func (k *servantCache) find(id proto.Identity) Servant {
	s := k.all[id]
	if s == nil || !s.Alive() {
		return nil
	}
	return s
}

func (k *servantCache) add(id proto.Identity, s Lasting) {
	if k.all == nil || len(k.all) >= maxCachedServants {
		k.all = make(map[proto.Identity]Lasting)
	}
	k.all[id] = s
}
