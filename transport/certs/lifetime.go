package certs

import (
	"crypto/x509"
	"slices"
	"time"
)

// Lifetime is the period in which a certificate or a token is valid.
type Lifetime struct{ Issued, Ends time.Time }

func lifetimeOf(cert *x509.Certificate) Lifetime { return Lifetime{issuedAt(cert), cert.NotAfter} }

// Due reports whether the credential needs a renewal: from the last quarter of its life on, but at most [WarnBefore] ahead.
func (l Lifetime) Due(now time.Time) bool {
	return l.Ends.Sub(now) < min(l.Ends.Sub(l.Issued)/4, WarnBefore)
}

// EndsIfDue is like [Source.Ends], but considers only the certificates that need a renewal.
func (s *Source) EndsIfDue(now time.Time) (cert, authority time.Time) {
	return s.firstEnds(func(c *x509.Certificate) bool { return lifetimeOf(c).Due(now) })
}

// neededIntermediates returns the CAs between the bundle's certificate and a trusted CA, in the chain that lasts longest.
func (h *bundle) neededIntermediates() []*x509.Certificate {
	presented, _ := x509.ParseCertificates(slices.Concat(h.pair.Certificate...)) // empty if there is no usable certificate
	// A chain is valid when its first certificate ends, so these times also find a chain that has expired.
	times := []time.Time{time.Now()}
	for _, cert := range presented {
		times = append(times, cert.NotAfter)
	}
	var all [][]*x509.Certificate
	for _, at := range times {
		chains, _ := chainsAt(at, h.pool, presented, x509.ExtKeyUsageAny) // checkOwn reports the lack of a chain
		all = append(all, chains...)
	}
	return intermediatesOfLongest(all)
}

// intermediatesOfLongest returns the intermediate CAs of the verified chain that lasts longest.
func intermediatesOfLongest(chains [][]*x509.Certificate) (needed []*x509.Certificate) {
	var latest time.Time
	for _, chain := range chains {
		issuers := chain[min(1, len(chain)-1):] // a chain of one is its own CA
		if ends := firstToExpire(issuers).NotAfter; ends.After(latest) {
			latest = ends
			needed = issuers[:len(issuers)-1]
		}
	}
	return needed
}

func firstToExpire(list []*x509.Certificate) *x509.Certificate {
	return slices.MinFunc(list, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// Use records that an open connection depends on a client's certificate, until release is called. s and h may be nil.
func (s *Source) Use(h *Holder) (release func()) {
	if s == nil || h == nil {
		return func() {}
	}
	key := new(*h)
	s.inUse.Store(key, nil)
	return func() { s.inUse.Delete(key) }
}

// InUse returns the certificate of each open connection. s may be nil.
func (s *Source) InUse() (all []Holder) {
	if s != nil {
		for h := range s.inUse.Range {
			all = append(all, *h.(*Holder))
		}
	}
	return all
}
