package nats

import (
	"crypto/x509"
	"net/netip"
	"time"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/certs"
)

func (s *Server) authRequired(v *fsm.View) bool { return s.config.TLS != nil || v.HasRights() }

// identify returns the principal of a client's credentials, its role or "" if it has none, and the time at which the
// credentials expire, if they do. As in the HTTP API, a token overrides a certificate.
func (s *Server) identify(v *fsm.View, secret string, cert *x509.Certificate) (
	who string, role fsm.Role, expires time.Time,
) {
	switch {
	case !s.authRequired(v):
		role = fsm.RolePublish
	case secret != "":
		t, _ := v.Token(secret) // unknown tokens and join tokens have no role
		if who, role = access.Token(t.Name), t.Role; t.Ends != 0 {
			expires = time.Unix(0, t.Ends)
		}
	case cert != nil:
		if name, err := certs.NameOf(cert); err == nil {
			who, role, expires = name.Principal(), name.Rights(), cert.NotAfter
		}
	}
	return who, role, expires
}

// admit checks the credentials of a CONNECT.
func (c *conn) admit(token string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.token = token
	c.admitted = c.authorize() == ""
	c.schedule(&c.ping, pingInterval, c.keepAlive)
	return c.admitted
}

// authorize applies the client's current role and grant. It returns the error to send if the client has no role. c.mu
// must be held.
func (c *conn) authorize() protocolError {
	v := c.server.config.Group.View()
	who, role, expires := c.server.identify(v, c.token, c.certificate)
	if !role.Includes(fsm.RoleRead) {
		return errRevoked
	}
	c.about.Principal = who
	if !expires.IsZero() {
		left := time.Until(expires)
		if left <= 0 {
			return errExpired
		}
		c.schedule(&c.expiry, left, c.reauthorize)
	}
	c.mayPublish.Store(role.Includes(fsm.RolePublish))
	if v.Grants == nil && c.grants.Load() == nil {
		return ""
	}
	// This is stored last, because the reader relies on the limits once it sees it.
	defer c.grants.Store(v.Grants)
	peer, _ := netip.ParseAddrPort(c.tcp.RemoteAddr().String()) // an unknown address is anonymous
	for _, pattern := range c.client.Limit(v.Grants.For(access.Client{Name: who, Addr: peer.Addr()})) {
		c.out.addUrgent(violation("Subscription to", pattern))
	}
	return ""
}

// reauthorize closes the connection if its credentials are no longer valid.
func (c *conn) reauthorize() {
	var err protocolError
	c.mu.Lock()
	if c.admitted {
		err = c.authorize()
	}
	c.mu.Unlock()
	if err != "" {
		c.server.logDenied(c.tcp, string(err))
		c.client.Close() // an unauthorized client must not receive its backlog
		c.fail(err)
	}
}
