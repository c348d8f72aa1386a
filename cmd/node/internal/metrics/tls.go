package metrics

import "time"

var tlsExpiry = gauge("floe_tls_expiry_seconds", "Time until a certificate expires, negative afterwards: node, authority (the earliest CA), and ice and ice_authority if they differ.", "of")

// Certificates holds the expiry times of the certificates. A time is zero if there is no such certificate.
type Certificates struct{ Cert, Authority, Ice, IceAuthority time.Time }

func (s samples) certificates(c Certificates) {
	for _, one := range []struct {
		of  string
		end time.Time
	}{{"node", c.Cert}, {"authority", c.Authority}, {"ice", c.Ice}, {"ice_authority", c.IceAuthority}} {
		if !one.end.IsZero() {
			s.put(tlsExpiry, time.Until(one.end).Seconds(), one.of)
		}
	}
}
