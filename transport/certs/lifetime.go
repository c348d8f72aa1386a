package certs

import (
	"crypto/x509"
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
