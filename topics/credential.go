package topics

import "slices"

// Credential describes a verified certificate.
type Credential struct {
	// ID identifies the certificate.
	ID string `codec:"i"`
	// Ends is when it expires, in Unix seconds.
	Ends int64 `codec:"e"`
	// Authorities identify the CAs that vouch for it, beginning with its issuer.
	Authorities []string `codec:"a,omitempty"`
	// From is the IP address of the client that presented it.
	From string `codec:"f,omitempty"`
	// Issued is when it was issued, in Unix nanoseconds. It is 0 if it was recorded below cluster version 8.
	Issued int64 `codec:"s,omitempty"`
}

// Lapsed reports whether the subscription was made with a certificate, and each of its certificates has expired at now,
// in Unix seconds, or has only CAs that are in lost.
func (s *Subscription) Lapsed(now int64, lost []string) bool {
	trusted := func(authority string) bool { return !slices.Contains(lost, authority) }
	valid := func(c Credential) bool { return now < c.Ends && slices.ContainsFunc(c.Authorities, trusted) }
	return len(s.Credentials) > 0 && !slices.ContainsFunc(s.Credentials, valid)
}

// RenewedBy reports whether c, a certificate of the subscription's owner, would let the subscription last longer. One
// from another CA must come from the subscriber's address, so that replacing a stolen CA ends the thief's subscriptions.
func (s *Subscription) RenewedBy(c Credential) bool {
	related := false
	for _, has := range s.Credentials {
		sameCA := slices.Equal(has.Authorities, c.Authorities)
		if sameCA && has.Ends >= c.Ends {
			return false
		}
		related = related || sameCA || has.From == c.From
	}
	return related
}

// WithCredentials returns a graph in which a subscription, which must exist, has other Credentials and ByAdmin.
func (g *Graph) WithCredentials(topic string, id Identity, credentials []Credential, byAdmin bool) *Graph {
	s := *g.named(topic).findSubscription(id)
	s.Credentials, s.ByAdmin = credentials, byAdmin
	return g.WithSubscription(topic, s)
}
