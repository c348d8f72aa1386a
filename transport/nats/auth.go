package nats

import (
	"crypto/x509"
	"time"

	"floe/fsm"
	"floe/transport/certs"
)

func (s *Server) authRequired(v *fsm.View) bool { return s.config.TLS != nil || v.HasRights() }

// identify returns a client's role, or "" if it has none, and the time at which its credentials expire, if they do. As
// in the HTTP API, a token overrides a certificate.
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

// authorize applies the client's current role. It returns the error to send if the client has none. c.mu must be held.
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
