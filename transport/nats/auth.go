package nats

import (
	"errors"
	"net/netip"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/internal/auth"
)

func (s *Server) authRequired(v *fsm.View) bool { return s.authorizer.Required(v) }

// authenticate returns errAuthorization for invalid credentials, or another error if the node may just not know them yet.
func (c *conn) authenticate(token string) error {
	return auth.Confirm(c.server.stopping, c.server.config.Standing.CatchUp, func() error {
		if !c.admit(token) {
			return errAuthorization
		}
		return nil
	})
}

// admit checks the credentials of a CONNECT, and from then on applies every change of their access.
func (c *conn) admit(token string) bool {
	peer, _ := netip.ParseAddrPort(c.tcp.RemoteAddr().String()) // an unknown address is anonymous
	credentials := auth.Credentials{Addr: peer.Addr()}
	if token != "" {
		credentials.Token = &token
	}
	c.unwatch()
	c.mu.Lock()
	c.access = c.server.authorizer.Open(credentials, c.secure)
	admitted := c.authorize() == ""
	c.admitted = admitted
	c.schedule(&c.ping, c.listener.pingInterval, c.keepAlive)
	c.mu.Unlock()
	c.unwatch = c.access.Watch(func(*auth.Decision) { c.reauthorize() })
	return admitted
}

// authorize applies the client's current role and grant. It returns the error to send if the client has no role. c.mu
// must be held.
func (c *conn) authorize() protocolError {
	d := c.access.Current()
	// This is stored last, because the reader relies on the limits once it sees it.
	defer c.applied.Store(d)
	c.mayPublish.Store(d.Role.Includes(fsm.RolePublish))
	switch {
	case errors.Is(d.Err, auth.ErrExpired):
		return errExpired
	case !d.Role.Includes(fsm.RoleRead):
		return errRevoked
	}
	c.about.Principal = d.Client.Name
	c.client.SetReadOnly(!c.mayPublish.Load())
	for _, silenced := range c.client.Limit(d.Permissions) {
		c.out.addUrgent(suspensionNotice(silenced))
	}
	c.announceWithheld()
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
	if err == "" {
		return
	}
	c.server.logDenied(c.tcp, string(err))
	c.client.Close() // an unauthorized client must not receive its backlog
	last := err.line()
	if err == errExpired && access.IsCertificate(c.applied.Load().Client.Name) {
		last = "" // after the error, nats.py would never reconnect, even with a renewed certificate
	}
	alreadyFailed := c.failed.Swap(true)
	if !alreadyFailed {
		c.finish(last, linger)
	}
}
