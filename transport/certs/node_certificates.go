package certs

import (
	"cmp"
	"crypto/x509"
	"maps"
	"slices"
)

// NodeCertificates returns the certificates that this node and its cluster's peers have used since it started, if their
// CAs are still trusted. One that was replaced stays valid, so an operator must be able to find it. s may be nil.
func (s *Source) NodeCertificates() []Holder {
	if s == nil {
		return nil
	}
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(s.nodes)), func(h Holder) bool { return s.TrustedUntil(h.Authorities...).IsZero() })
}

// Member describes the certificate of a cluster's member.
type Member struct {
	Node string
	// Silent is true if the node did not respond. The certificate is then the last one that another node saw it use.
	Silent bool
	// ID and Principal are "" if they are unknown.
	ID, Principal string
}

// LastSeen returns the certificate that each node has presented most recently, by node id. It has no certificates of
// IceSSL, which name no node. s may be nil.
func (s *Source) LastSeen() map[string]Holder {
	if s == nil {
		return nil
	}
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	return maps.Clone(s.lastSeen)
}

func (s *Source) rememberOwn(b *bundle) {
	chain, _ := x509.ParseCertificates(slices.Concat(b.pair.Certificate...)) // empty if there is no usable certificate
	s.rememberNode(b, chain)
}

// rememberNode records a node's certificate if the bundle's CAs vouch for it. At the limit, it forgets the one that
// expires first.
func (s *Source) rememberNode(b *bundle, chain []*x509.Certificate) {
	chains, err := chainsWhileValid(b.pool, chain, x509.ExtKeyUsageAny)
	if err != nil {
		return
	}
	h := HolderOf(chain[0], chains)
	s.seenMu.Lock()
	defer s.seenMu.Unlock()
	s.nodes[h.ID] = h
	if name, err := NameOf(chain[0]); err == nil && name.Node != "" {
		s.lastSeen[name.Node] = h
	}
	if len(s.nodes) > maxHolders {
		first := slices.MinFunc(slices.Collect(maps.Values(s.nodes)), func(a, b Holder) int { return cmp.Compare(a.Ends, b.Ends) })
		delete(s.nodes, first.ID)
		maps.DeleteFunc(s.lastSeen, func(_ string, last Holder) bool { return last.ID == first.ID })
	}
}
