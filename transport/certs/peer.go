package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Conn is a TLS connection between two nodes. After the handshake, it knows the peer's node id.
type Conn struct {
	*tls.Conn
	name    atomic.Pointer[Name]
	foreign atomic.Bool
	notices notices

	binding    atomic.Pointer[binding]    // see bind
	suspension atomic.Pointer[suspension] // nil while data may pass
	writing    sync.Mutex                 // keeps the records of one write together
}

// Abroad reports whether the peer belongs to another cluster. It is valid after the handshake.
func (c *Conn) Abroad() bool { return c.foreign.Load() }

// Addr is a peer's network address, together with the identity from its certificate.
type Addr struct {
	net.Addr
	node, cluster string
}

// NodeID returns the authenticated node id.
func (a Addr) NodeID() string { return a.node }

// ClusterName returns the authenticated cluster name.
func (a Addr) ClusterName() string { return a.cluster }

// RemoteAddr implements net.Conn. After the handshake, it returns an [Addr].
func (c *Conn) RemoteAddr() net.Addr {
	if name := c.name.Load(); name != nil {
		return Addr{c.Conn.RemoteAddr(), name.Node, name.Cluster}
	}
	return c.Conn.RemoteAddr()
}

// Read implements net.Conn. It adds an explanation to the error if the peer rejects this node's certificate.
func (c *Conn) Read(b []byte) (int, error) {
	c.bind()
	n, err := c.readUnlessRevoked(b)
	if err := c.awaitVouching(); err != nil { // after the read, which may have begun before the suspension
		return 0, err
	}

	var op *net.OpError
	isAlert := errors.As(err, &op) && op.Op == "remote error" // the type of a TLS alert is not exported
	if isAlert && strings.Contains(op.Err.Error(), "certificate") {
		err = fmt.Errorf("%s rejects this node's certificate: %w", c.Conn.RemoteAddr(), err)
	}
	return n, err
}

// maxRecord is the most data that one TLS record holds.
const maxRecord = 16 << 10

// Write implements net.Conn. It writes in pieces of maxRecord, so that a suspension also stops a write that is under way.
func (c *Conn) Write(b []byte) (written int, err error) {
	c.bind()
	c.writing.Lock()
	defer c.writing.Unlock()

	for {
		if err := c.awaitVouching(); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(b[written:min(len(b), written+maxRecord)])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}

// Dialled wraps an outgoing connection to another node in TLS. It verifies the node id in the peer's certificate, not
// its address.
func (s *Source) Dialled(nc net.Conn, address string) net.Conn {
	h, c := s.current.Load(), &Conn{}
	s.expectNotice(c, h, address)
	c.Conn = tls.Client(nc, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{h.pair},
		InsecureSkipVerify: true, // VerifyConnection does the verification
		// A peer port selects no protocol. An HTTP port that was named by mistake reveals itself by selecting HTTP.
		NextProtos: []string{"floe", noticeProtocol, "http/1.1"},
		VerifyConnection: func(state tls.ConnectionState) error {
			return s.admitPeer(c, h, state, x509.ExtKeyUsageServerAuth)
		},
	})
	return c
}

// Accepted wraps an incoming connection in TLS. The peer must present a node certificate. Read before writing,
// because a revoked certificate may be refused only by the first read.
func (s *Source) Accepted(nc net.Conn) net.Conn {
	h, c := s.current.Load(), &Conn{}
	c.Conn = tls.Server(nc, &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{h.pair},
		ClientAuth:             tls.RequireAndVerifyClientCert,
		ClientCAs:              h.known,
		SessionTicketsDisabled: true,
		GetConfigForClient:     c.notices.readOffer,
		VerifyConnection: func(state tls.ConnectionState) error {
			return s.admitPeer(c, h, state, x509.ExtKeyUsageClientAuth)
		},
	})
	return c
}

// verifyPeer verifies the peer's certificate and records its identity. A certificate that names this cluster must come
// from this cluster's CAs; the CAs of other clusters can vouch only for other clusters. A CA that is in both files
// is shared with other clusters.
func (c *Conn) verifyPeer(h *bundle, state tls.ConnectionState, usage x509.ExtKeyUsage) error {
	chain := state.PeerCertificates
	err := h.verify(chain, usage)
	foreign := err != nil && verify(h.foreign, chain, usage) == nil
	if err != nil && !foreign {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	name, err := NameOf(chain[0])
	switch {
	case err != nil:
		return err
	case foreign && name.Cluster == h.name.Cluster:
		return fmt.Errorf("the certificate names this cluster, %s, but was issued by another cluster's CA; "+
			"linked clusters need different names in floe cert ca --cluster", name.Cluster)
	case !foreign && name.Cluster != h.name.Cluster && verify(h.foreign, chain, usage) != nil:
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain,
			Err: fmt.Errorf("the certificate belongs to cluster %s, this is %s", name.Cluster, h.name.Cluster)}
	case foreign && !h.vouchesFor(name.Cluster, chain, usage):
		return fmt.Errorf("the certificate names cluster %s, but was issued by another cluster's CA", name.Cluster)
	case name.Node == "":
		return fmt.Errorf("the certificate is for %s, and only nodes may connect", name)
	}
	c.foreign.Store(name.Cluster != h.name.Cluster)
	c.name.Store(&name)
	return nil
}

// vouchesFor reports whether chain leads to a CA of other clusters that may issue certificates for cluster.
func (h *bundle) vouchesFor(cluster string, chain []*x509.Certificate, usage x509.ExtKeyUsage) bool {
	paths, _ := verifiedChains(h.foreign, chain, usage) // none on error
	return mayIssueFor(cluster, paths)
}

// mayIssueFor reports whether the root of one of the paths may issue certificates for cluster. A CA that floe created
// names its own cluster, and may issue for no other. A third-party CA may issue for any.
func mayIssueFor(cluster string, paths [][]*x509.Certificate) bool {
	return slices.ContainsFunc(paths, func(path []*x509.Certificate) bool {
		return !slices.ContainsFunc(path[len(path)-1].URIs, func(u *url.URL) bool {
			return u.Scheme == scheme && u.Host != cluster
		})
	})
}
