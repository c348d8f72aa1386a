package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"floe/fsm"
	"floe/transport/resolve"
)

// confirmTimeout limits the handshake in which a member shows that it has renewed its certificate.
const confirmTimeout = time.Second

// UseState gives a node's source the replicated state. It then refuses the peers whose certificates are revoked.
func (s *Source) UseState(view func() *fsm.View) { s.view.Store(&view) }

func (s *Source) state() *fsm.View {
	if view := s.view.Load(); view != nil {
		return (*view)()
	}
	return new(fsm.View)
}

// checkRevoked returns an error if cert, which may be nil, is revoked. A revoked name does not apply to another cluster,
// whose nodes may have the same ids.
func (s *Source) checkRevoked(cert *x509.Certificate, abroad bool) error {
	grants := s.state().Grants
	if cert == nil || len(grants.Policy().Revoked) == 0 {
		return nil
	}
	h := HolderOf(cert, nil)
	if abroad {
		h.Principal = ""
	}
	if grants.Revokes(h.Principal, h.Credential) {
		return fmt.Errorf("the certificate %s is revoked", h.ID)
	}
	return nil
}

// openPeer is the certificate on which an open connection depends. After the handshake, only [Source.Run] uses it.
type openPeer struct {
	id    string
	chain []*x509.Certificate
	usage x509.ExtKeyUsage
	under *bundle // the files under which it was last accepted
}

// admitPeer verifies the peer of c, and has the connection checked again for as long as it is open.
func (s *Source) admitPeer(c *Conn, h *bundle, state tls.ConnectionState, usage x509.ExtKeyUsage) error {
	if err := c.verifyPeer(h, state, usage); err != nil {
		return err
	}
	return s.watchPeer(c, h, state, usage)
}

// PeerAccepted wraps an incoming connection of a peer port that IceSSL protects like the named adapter.
func (s *IceSSLSource) PeerAccepted(nc net.Conn, ask bool, adapter string) net.Conn {
	h, c := s.current.Load(), &Conn{}
	config, _ := s.Incoming(ask, adapter).GetConfigForClient(nil) // cannot fail
	config.GetConfigForClient = c.notices.readOffer
	c.Conn = tls.Server(nc, s.watching(c, h, config, x509.ExtKeyUsageClientAuth))
	return c
}

// PeerDialled wraps an outgoing connection to such a port.
func (s *IceSSLSource) PeerDialled(nc net.Conn, address string) net.Conn {
	h, c := s.current.Load(), &Conn{}
	host, _, _ := net.SplitHostPort(address) // cannot fail: the address was just dialed
	config := s.Outgoing(host)
	config.NextProtos = []string{noticeProtocol}
	s.expectNotice(c, h, address)
	c.Conn = tls.Client(nc, s.watching(c, h, config, x509.ExtKeyUsageServerAuth))
	return c
}

// watching adds watchPeer to the checks of config, unless IceSSL verifies no peer.
func (s *IceSSLSource) watching(c *Conn, h *bundle, config *tls.Config, usage x509.ExtKeyUsage) *tls.Config {
	verify := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := verify(state); err != nil || s.icessl.VerifyPeer == 0 || len(state.PeerCertificates) == 0 {
			return err
		}
		return s.watchPeer(c, h, state, usage)
	}
	return config
}

// watchPeer refuses a verified certificate if it is revoked, and otherwise leaves c to closeLapsedPeers.
func (s *Source) watchPeer(c *Conn, h *bundle, state tls.ConnectionState, usage x509.ExtKeyUsage) error {
	p := &openPeer{ID(state.PeerCertificates[0]), state.PeerCertificates, usage, h}
	if err := s.checkRevoked(p.chain[0], c.Abroad()); err != nil {
		return c.refuseRevoked(err)
	}
	if !c.Abroad() {
		s.rememberNode(h, p.chain)
	}
	s.setPeer(c, p)
	return nil
}

func (s *Source) setPeer(c *Conn, p *openPeer) {
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	s.peers[weak.Make(c)] = p // weak, because a user may close only the socket below c
}

// openPeers returns the connections that have been admitted. Their users may have closed some of them.
func (s *Source) openPeers() map[*Conn]*openPeer {
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	open := map[*Conn]*openPeer{}
	for pointer, p := range s.peers {
		if c := pointer.Value(); c != nil {
			open[c] = p
		} else {
			delete(s.peers, pointer)
		}
	}
	return open
}

func (s *Source) closePeer(c *Conn, p *openPeer) {
	if c.NetConn().Close() == nil {
		s.log.Warn("closed a peer's connection, whose certificate is no longer valid", "peer", c.RemoteAddr(), "certificate", p.id)
	}
	s.forgetPeer(c)
}

func (s *Source) forgetPeer(c *Conn) {
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	delete(s.peers, weak.Make(c))
}

// closeLapsedPeers closes the connections whose certificates are revoked or have lost their CA, and those of other
// clusters whose certificates have expired. A member's expiry closes nothing, because that would stop the cluster. Nor
// does the loss of a CA if the member has moved to another, because that would lose the events in flight.
//
// Another member's connection with a revoked certificate is suspended instead, and left to keepVouched. That runs in asking, so
// that a silent member does not delay the next revocation.
func (s *Source) closeLapsedPeers(ctx context.Context, asking *sync.WaitGroup) {
	h, open := s.current.Load(), s.openPeers()
	ends := sync.OnceValue(func() map[binding]int { return countEnds(open) })
	suspended := map[string]map[*Conn]*openPeer{} // by node
	var all sync.WaitGroup
	for c, p := range open {
		if c.suspension.Load() != nil {
			continue
		}
		expired := c.Abroad() && time.Now().After(p.chain[0].NotAfter)
		revoked := s.checkRevoked(p.chain[0], c.Abroad()) != nil
		node, b, isNode := c.member()
		switch {
		case revoked && isNode && ends()[b] > 1: // the node has dialed itself, which deserves no warning
			_ = c.NetConn().Close()
			s.forgetPeer(c)
		case revoked && isNode && node != h.name.Node:
			c.suspend()
			if suspended[node] == nil {
				suspended[node] = map[*Conn]*openPeer{}
			}
			suspended[node][c] = p
		case revoked || expired:
			s.closePeer(c, p)
		case p.under != h:
			p.under = h
			all.Go(func() {
				if !s.stillTrusts(ctx, c, p) {
					s.closePeer(c, p)
				}
			})
		}
	}

	for node, conns := range suspended {
		asking.Go(func() { s.keepVouched(ctx, node, conns) })
	}
	all.Wait()
}

func (s *Source) stillTrusts(ctx context.Context, c *Conn, p *openPeer) bool {
	if c.Abroad() {
		return verify(p.under.foreign, p.chain, p.usage) == nil
	}
	_, err := chainsWhileValid(p.under.pool, p.chain, p.usage)
	return err == nil || s.hasRenewed(ctx, c)
}

// hasRenewed reports whether the peer of c is on the host of a member that presents a valid certificate for its id. The
// certificates of IceSSL have no id, so the host alone counts. That is too weak for a revoked certificate, whose thief may
// be on that host.
func (s *Source) hasRenewed(ctx context.Context, c *Conn) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	var renewed atomic.Bool
	var all sync.WaitGroup
	for _, member := range s.state().Members {
		if s.icessl == nil && member.ID != c.name.Load().Node {
			continue
		}
		all.Go(func() {
			if s.servesValidCertificate(ctx, member, hostOf(c)) {
				renewed.Store(true)
			}
		})
	}
	all.Wait()
	return renewed.Load()
}

// servesValidCertificate reports whether a member's peer port is on the host, and passes a handshake.
func (s *Source) servesValidCertificate(ctx context.Context, member fsm.Member, host netip.Addr) bool {
	address := member.Address("peer")
	tcp, err := new(resolve.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer tcp.Close()
	if hostOf(tcp) != host {
		return false
	}
	if s.icessl != nil {
		return (&IceSSLSource{s}).PeerDialled(tcp, address).(*Conn).HandshakeContext(ctx) == nil
	}
	fresh := s.Dialled(tcp, address).(*Conn)
	return fresh.HandshakeContext(ctx) == nil && !fresh.Abroad() && fresh.name.Load().Node == member.ID
}

// hostOf returns the IP address of a connection's peer. All loopback addresses are one host.
func hostOf(c net.Conn) netip.Addr {
	at, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	if at.Addr().IsLoopback() {
		return netip.IPv6Loopback()
	}
	return at.Addr().Unmap()
}
