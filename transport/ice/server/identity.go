package server

import (
	"crypto/tls"
	"errors"

	"floe/topics/access"
	"floe/transport/certs"
	"floe/transport/internal/auth"
)

// NewAuthorizer returns a Config.Authorizer that follows a replica and the CAs of source, which may be nil.
func NewAuthorizer(replica auth.Cluster, source *certs.Source) *auth.Authorizer {
	return &auth.Authorizer{Cluster: replica, Certificates: source, Optional: true}
}

// identify opens the client's session, and returns an error if its certificate is not valid. verified is nil unless the
// client presented a certificate that the server recognizes.
func (c *conn) identify(verified *tls.ConnectionState) error {
	if c.config.Authorizer == nil {
		return nil
	}
	credentials := auth.Credentials{Addr: c.request.From()}
	if node, ok := c.socket.RemoteAddr().(interface{ ClusterName() string }); ok {
		credentials.Principal = access.Cluster(node.ClusterName())
	}
	c.request.client.access = c.config.Authorizer.Open(credentials, verified)
	return c.request.Access().Current().Err
}

// reportCertificate passes the error of a handshake to Config.BadCertificate, if the client's certificate has caused it.
func (c *conn) reportCertificate(err error) {
	isCause := errors.Is(err, certs.ErrNoCertificate) || errors.As(err, new(*tls.CertificateVerificationError))
	if isCause && c.config.BadCertificate != nil {
		c.config.BadCertificate(c.addr, err)
	}
}

// watchCertificate closes the connection when its certificate stops being valid, until stop is called.
func (c *conn) watchCertificate() (stop func()) {
	if c.request.Access() == nil || c.request.Leaf() == nil {
		return func() {}
	}
	return c.request.Access().Watch(func(d *auth.Decision) {
		if d.Err != nil && !c.closing.Load() {
			c.listener.gate.Warn("closing a client's connection", "peer", c.peer, "principal", d.Client.Name, "reason", d.Err)
			c.close()
		}
	})
}
