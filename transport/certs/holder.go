package certs

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

// ID identifies a certificate, for revocation. It covers only the signed part, because anyone can turn an ECDSA
// signature into another valid one.
func ID(cert *x509.Certificate) string { return shortHash(cert.RawTBSCertificate) }

// ValidID reports whether text has the form of an [ID].
func ValidID(text string) bool {
	return len(text) == 2*idBytes && strings.Trim(text, "0123456789abcdef") == ""
}

const idBytes = 16

func shortHash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:idBytes])
}

// authorityID identifies a CA by its key, which stays when the CA's certificate is extended.
func authorityID(ca *x509.Certificate) string { return shortHash(ca.RawSubjectPublicKeyInfo) }

// Holder describes the client behind a certificate.
type Holder struct {
	Principal string
	// Role is "" if the certificate has no floe URI.
	Role fsm.Role
	topics.Credential
	// Intermediate is the lifetime of the first intermediate CA to expire, if that is before the certificate does. Otherwise
	// it is zero. Only the node that verified the chain knows it.
	Intermediate Lifetime `json:"-"`
}

// HolderOf describes a certificate, given the chains by which it was verified, if any.
func HolderOf(cert *x509.Certificate, chains [][]*x509.Certificate) Holder {
	h := Holder{Principal: access.Certificate(cert.Subject.CommonName)}
	if name, err := NameOf(cert); err == nil {
		h.Principal, h.Role = name.Principal(), name.Rights()
	}
	h.ID, h.Ends = ID(cert), cert.NotAfter.Unix()
	h.Issued = issuedAt(cert).UnixNano()
	for _, chain := range chains {
		for _, ca := range chain[min(1, len(chain)-1):] { // a chain of one is its own CA
			h.Authorities = append(h.Authorities, authorityID(ca))
		}
	}
	if needed := intermediatesOfLongest(chains); len(needed) > 0 {
		if first := firstToExpire(needed); first.NotAfter.Before(cert.NotAfter) {
			h.Intermediate = lifetimeOf(first)
		}
	}
	return h
}

// Follow tells an Ice source about the node's own source, before its first use. The files that both share are then
// reloaded only if the node can use them. With the node's CA, a client's certificate must not name another cluster
// and, if needsName is set, must name this one.
func (s *Source) Follow(node *Source, needsName bool) { s.node, s.needsName = node, needsName }

// SetCluster tells an Ice source the name in the node's certificate, before its first use. Without that, the name in
// the source's own certificate counts.
func (s *Source) SetCluster(name string) { s.cluster = name }

// isOfThisCluster reports whether a certificate names this cluster, and comes from a CA that may issue for it.
func (s *Source) isOfThisCluster(cert *x509.Certificate, chains [][]*x509.Certificate) bool {
	cluster := s.cluster
	if own := s.current.Load().pair.Leaf; cluster == "" && own != nil {
		name, _ := NameOf(own) // without a name, no certificate is of this cluster
		cluster = name.Cluster
	}
	name, err := NameOf(cert)
	return err == nil && name.Cluster == cluster && mayIssueFor(cluster, chains)
}

// checkClient returns an error if a certificate from the source's CAs is not meant for this cluster.
func (s *Source) checkClient(cert *x509.Certificate) error {
	if s.node == nil || s.node.files.CA != s.files.CA {
		return nil
	}
	if err := s.node.current.Load().checkCluster(cert); s.needsName || !errors.Is(err, ErrNoName) {
		return err
	}
	return nil
}

// Recognize returns an error unless chain is, or was until it expired, the certificate of a client of this cluster.
func (s *Source) Recognize(chain []*x509.Certificate) error {
	if _, err := chainsWhileValid(s.current.Load().pool, chain, x509.ExtKeyUsageClientAuth); err != nil {
		return err
	}
	return s.checkClient(chain[0])
}

// maxHolders limits the certificates that a source remembers. Beyond it, each new one replaces an arbitrary one.
const maxHolders = 4096

// Identify describes the client of a connection, which must have presented a certificate, and remembers it for
// [Source.Holders]. It does not check the expiry.
func (s *Source) Identify(state *tls.ConnectionState, from netip.Addr) (h Holder, err error) {
	chains := state.VerifiedChains
	if len(chains) == 0 {
		chains, err = chainsWhileValid(s.current.Load().pool, state.PeerCertificates, x509.ExtKeyUsageClientAuth)
	}
	if err := cmp.Or(err, s.checkClient(state.PeerCertificates[0])); err != nil {
		return h, err
	}
	h = HolderOf(state.PeerCertificates[0], chains)
	if s.ice && h.Role == fsm.RoleCluster && !s.isOfThisCluster(state.PeerCertificates[0], chains) {
		h.Role = fsm.RoleOperate // another cluster's administrator is an ordinary client here
	}
	h.From = access.Client{Addr: from}.String()
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	key := h.ID + h.From
	s.holders[key] = h
	for other := range s.holders {
		if len(s.holders) <= maxHolders {
			break
		}
		if other != key {
			delete(s.holders, other)
		}
	}
	return h, nil
}

// Holders returns the certificates that clients have presented since the node started, if their CAs are still trusted.
// s may be nil.
func (s *Source) Holders() []Holder {
	if s == nil {
		return nil
	}
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	maps.DeleteFunc(s.holders, func(_ string, h Holder) bool { return s.TrustedUntil(h.Authorities...).IsZero() })
	return slices.Collect(maps.Values(s.holders))
}

// TrustedUntil returns the latest expiry among those of the CAs that are in the source's CA file, or the zero time if
// none is. The CAs of the platform cannot be listed, so a source that uses them trusts any.
func (s *Source) TrustedUntil(authorities ...string) (until time.Time) {
	if s.usesPlatformCAs() {
		return time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	h := s.current.Load()
	for _, id := range authorities {
		if ends := h.trusted[id]; ends.After(until) {
			until = ends
		}
	}
	return until
}

func (s *Source) usesPlatformCAs() bool {
	return s.files.CA == "" && s.icessl != nil && s.icessl.PlatformCAs
}

// Changed returns a channel that is closed when the source next reloads its files. It returns nil if s is nil.
func (s *Source) Changed() <-chan struct{} {
	if s == nil {
		return nil
	}
	return s.current.Load().replaced
}

// ID returns the [ID] of the source's own certificate, or "" if it has none or s is nil.
func (s *Source) ID() string {
	if s == nil || s.files.Cert == "" {
		return ""
	}
	return ID(s.current.Load().pair.Leaf)
}
