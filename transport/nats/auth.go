package nats

import (
	"crypto/x509"
	"time"

	"floe/fsm"
	"floe/transport/certs"
)

func (s *Server) authRequired(v *fsm.View) bool { return s.config.TLS != nil || v.HasRights() }

// identify returns the role of a client, "" for none, and when it expires, if ever.
// As in the HTTP API, a token overrides a certificate.
func (s *Server) identify(secret string, cert *x509.Certificate) (role fsm.Role, expires time.Time) {
	switch v := s.config.Group.View(); {
	case !s.authRequired(v):
		role = fsm.RolePublish
	case secret != "":
		t, _ := v.Token(secret) // unknown tokens and join tokens have no role
		if role = t.Role; t.Ends != 0 {
			expires = time.Unix(0, t.Ends)
		}
	case cert != nil:
		if name, err := certs.NameOf(cert); err == nil {
			role, expires = name.Rights(), cert.NotAfter
		}
	}
	return role, expires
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

// authorize applies the client's current role, or says why it has none; mu is held.
func (c *conn) authorize() protocolError {
	role, expires := c.server.identify(c.token, c.certificate)
	if !role.Includes(fsm.RoleRead) {
		return errRevoked
	}
	if !expires.IsZero() {
		left := time.Until(expires)
		if left <= 0 {
			return errExpired
		}
		c.schedule(&c.expiry, left, c.reauthorize)
	}
	c.mayPublish.Store(role.Includes(fsm.RolePublish))
	return ""
}

// reauthorize ends the connection if its credentials are no longer valid.
func (c *conn) reauthorize() {
	var err protocolError
	c.mu.Lock()
	if c.admitted {
		err = c.authorize()
	}
	c.mu.Unlock()
	if err != "" {
		c.server.noteDenied(c.tcp, string(err))
		c.client.Close() // it must not get its backlog
		c.fail(err)
	}
}
