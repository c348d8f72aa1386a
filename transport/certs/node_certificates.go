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
	if len(s.nodes) > maxHolders {
		first := slices.MinFunc(slices.Collect(maps.Values(s.nodes)), func(a, b Holder) int { return cmp.Compare(a.Ends, b.Ends) })
		delete(s.nodes, first.ID)
	}
}
