package certs

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

// A member's connections outlast the renewal of its certificate, so revoking the old one would close them and lose the
// events in flight. A node therefore suspends such a connection, and asks the member whether it holds the other end.
// DESIGN.md explains why the holder of the revoked key gains nothing by that.
const (
	// vouchTimeout limits the call, which takes four round trips.
	vouchTimeout = 2 * time.Second
	// bindingLabel is the label of the TLS exporter value that identifies a connection.
	bindingLabel = "EXPORTER-floe-vouch"
	bindingSize  = 32
)

// Port is the part of *wire.Port through which a node asks a member to vouch for connections.
type Port interface {
	AskToVouch(ctx context.Context, address string, request []byte) (reply []byte, over net.Conn, err error)
}

// UsePort lets a node's source keep the connections that their members vouch for. The port must dial with
// [Source.Dialled]. Without a port, a revocation closes all connections that were made with the certificate.
func (s *Source) UsePort(port Port) { s.port.Store(&port) }

// binding identifies a TLS connection. Its two ends compute the same value, and no other connection has that value.
type binding string

// parseBindings decodes a request or a reply, each of which is a sequence of bindings.
func parseBindings(b []byte) map[binding]bool {
	all := map[binding]bool{}
	for one := range slices.Chunk(b, bindingSize) {
		all[binding(one)] = true
	}
	return all
}

// bind completes the handshake, and records the binding of a connection between nodes. Reads and writes begin with it,
// so both ends know the binding before they pass data. Others must not request it from crypto/tls, which would block for as
// long as the peer delays the handshake.
func (c *Conn) bind() {
	if c.binding.Load() != nil {
		return
	}
	if c.Handshake() != nil || c.name.Load() == nil { // the read or write returns the handshake's error
		return
	}

	state := c.ConnectionState()
	if value, err := state.ExportKeyingMaterial(bindingLabel, nil, bindingSize); err == nil {
		c.binding.Store(new(binding(value)))
	}
}

// member returns the id of the node at the other end and the connection's binding. ok is false during the handshake,
// for another cluster and for IceSSL.
func (c *Conn) member() (node string, b binding, ok bool) {
	bound := c.binding.Load()
	if bound == nil || c.Abroad() {
		return "", "", false
	}
	return c.name.Load().Node, *bound, true
}

// suspension stops a connection's data in both directions until its member has responded.
type suspension struct {
	ended   chan struct{}
	vouched bool // valid once ended is closed
}

func (c *Conn) suspend() { c.suspension.Store(&suspension{ended: make(chan struct{})}) }

// resume lets the connection's data pass again.
func (c *Conn) resume() {
	s := c.suspension.Swap(nil)
	s.vouched = true
	close(s.ended)
}

// abandon makes the reads and writes of a suspended connection fail permanently.
func (c *Conn) abandon() { close(c.suspension.Load().ended) }

// awaitVouching blocks while the connection is suspended, which is for at most vouchTimeout. It returns an error if the
// member has not vouched for it.
func (c *Conn) awaitVouching() error {
	s := c.suspension.Load()
	if s == nil {
		return nil
	}
	<-s.ended
	if !s.vouched {
		return fmt.Errorf("the peer's certificate is revoked: %w", net.ErrClosed)
	}
	return nil
}

// Vouch implements wire.Options.Vouch. It returns those bindings of the request that belong to this node's connections
// with the caller.
func (s *Source) Vouch(caller net.Addr, request []byte) (reply []byte) {
	from, ok := caller.(Addr)
	// A node holds one end of each connection that it asks about, so its own reply would prove nothing about the other.
	if !ok || from.node == s.Name().Node {
		return nil
	}

	asked := parseBindings(request)
	for c := range s.openPeers() {
		if node, b, ok := c.member(); ok && node == from.node && asked[b] {
			reply = append(reply, b...)
		}
	}
	return reply
}

// keepVouched ends the suspension of connections to one node. Those that the node vouches for depend on its new
// certificate from then on, and the others are closed.
func (s *Source) keepVouched(ctx context.Context, node string, suspended map[*Conn]*openPeer) {
	var request []byte
	for c := range suspended {
		_, b, _ := c.member()
		request = append(request, b...)
	}
	under := s.current.Load()
	vouched, chain, err := s.askToVouch(ctx, node, request)
	if err != nil {
		s.log.Info("a node does not vouch for the connections of its revoked certificate", "node", node, "error", err)
	}

	for c, old := range suspended {
		if _, b, _ := c.member(); !vouched[b] {
			s.closePeer(c, old)
			c.abandon()
			continue
		}
		s.setPeer(c, &openPeer{ID(chain[0]), chain, x509.ExtKeyUsageServerAuth, under})
		c.resume()
	}
}

// askToVouch returns the bindings that a member vouches for, and the certificate with which it does so. The handshake of
// the call has verified that certificate, and it is still not revoked.
func (s *Source) askToVouch(ctx context.Context, node string, request []byte) (map[binding]bool, []*x509.Certificate, error) {
	port := s.port.Load()
	member, isMember := s.state().Member(node)
	if port == nil || !isMember {
		return nil, nil, errors.New("it is not a member")
	}

	ctx, cancel := context.WithTimeout(ctx, vouchTimeout)
	defer cancel()
	reply, over, err := (*port).AskToVouch(ctx, member.Address("peer"), request)
	if err != nil {
		return nil, nil, err
	}

	fresh := over.(*Conn)
	if responder, _, ok := fresh.member(); !ok || responder != node {
		return nil, nil, fmt.Errorf("another node has its address, %s", member.Address("peer"))
	}
	chain := fresh.ConnectionState().PeerCertificates
	if err := s.checkRevoked(chain[0], false); err != nil {
		return nil, nil, err
	}
	return parseBindings(reply), chain, nil
}

// countEnds returns how many of the connections have each binding. Two are the ends of a node's connection to itself.
func countEnds(conns map[*Conn]*openPeer) map[binding]int {
	ends := map[binding]int{}
	for c := range conns {
		if _, b, ok := c.member(); ok {
			ends[b]++
		}
	}
	return ends
}
