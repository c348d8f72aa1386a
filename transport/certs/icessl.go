package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// IceSSL holds the settings of Ice's SSL plug-in.
type IceSSL struct {
	// Files.Cert may be a PKCS#12 file, and Files.CA a directory.
	Files    Files
	Password string
	// PlatformCAs trusts the system's CAs if Files.CA is empty.
	PlatformCAs bool
	// VerifyPeer is 0 to verify no peer, 1 to verify servers and the clients
	// that present a certificate, and 2 to also require one of every client.
	VerifyPeer int
	// VerifyServers verifies servers even if VerifyPeer is 0.
	VerifyServers bool
	// CheckName requires a server's certificate to name the host.
	CheckName bool
	// DepthMax, if positive, limits the length of a chain, including its root.
	DepthMax int
	// MinVersion and MaxVersion narrow the range from TLS 1.2 to the latest.
	MinVersion, MaxVersion uint16
	// Trust holds the rules, keyed by the suffix of the IceSSL.TrustOnly property: "", ".Client", ".Server" or
	// ".Server.ADAPTER".
	Trust map[string]TrustRules
}

func (c *IceSSL) password() string {
	if c == nil {
		return ""
	}
	return c.Password
}

// IceSSLSource is a Source that checks peers as IceSSL does.
type IceSSLSource struct{ *Source }

// OpenIceSSL reads the files that the settings name.
func OpenIceSSL(settings IceSSL, log hclog.Logger) (*IceSSLSource, error) {
	s, err := open(&Source{files: settings.Files, ice: true, icessl: &settings}, log)
	if err != nil {
		return nil, err
	}
	return &IceSSLSource{s}, nil
}

func (c *IceSSL) config() *tls.Config {
	return &tls.Config{MinVersion: max(c.MinVersion, tls.VersionTLS12), MaxVersion: c.MaxVersion,
		SessionTicketsDisabled: true}
}

// Incoming returns the settings of a listener that serves the named adapters. A
// client must satisfy the trust rules of each. If ask is set, a client certificate
// is requested even if VerifyPeer is 0.
func (s *IceSSLSource) Incoming(ask bool, adapters ...string) *tls.Config {
	c := s.icessl
	base := c.config()
	switch {
	case c.VerifyPeer == 2:
		base.ClientAuth = tls.RequireAndVerifyClientCert
	case c.VerifyPeer == 1 || ask:
		base.ClientAuth = tls.VerifyClientCertIfGiven
	}
	base.VerifyConnection = func(state tls.ConnectionState) error {
		chain := shortest(state.VerifiedChains)
		if len(adapters) == 0 {
			return c.admit(chain, "", ".Server")
		}
		var err error
		for _, name := range adapters {
			err = errors.Join(err, c.admit(chain, "", ".Server", ".Server."+name))
		}
		return err
	}
	outer := c.config()
	outer.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		h, config := s.current.Load(), base.Clone()
		config.Certificates, config.ClientCAs = []tls.Certificate{h.pair}, h.pool
		return config, nil
	}
	return outer
}

// Outgoing returns the settings of one connection to host.
func (s *IceSSLSource) Outgoing(host string) *tls.Config {
	c, h := s.icessl, s.current.Load()
	config := c.config()
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &h.pair, nil }
	config.InsecureSkipVerify = true // the built-in check always includes the name; VerifyConnection replaces it
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chain, err := c.verifyServer(state.PeerCertificates, h.known, host)
		if err != nil {
			return err
		}
		return c.admit(chain, "", ".Client")
	}
	return config
}

func (c *IceSSL) verifyServer(sent []*x509.Certificate, roots *x509.CertPool, host string) ([]*x509.Certificate, error) {
	if c.VerifyPeer == 0 && !c.VerifyServers {
		return sent, nil
	}
	leaf, options := sent[0], x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, cert := range sent[1:] {
		options.Intermediates.AddCert(cert)
	}
	byCommonName := len(leaf.DNSNames) == 0 && net.ParseIP(host) == nil &&
		strings.EqualFold(leaf.Subject.CommonName, host)
	if c.CheckName && !byCommonName {
		options.DNSName = host
	}
	chains, err := leaf.Verify(options)
	return shortest(chains), err
}

func shortest(chains [][]*x509.Certificate) (best []*x509.Certificate) {
	for _, chain := range chains {
		if best == nil || len(chain) < len(best) {
			best = chain
		}
	}
	return best
}

// admit applies the depth limit and the trust rules of the scopes.
func (c *IceSSL) admit(chain []*x509.Certificate, scopes ...string) error {
	if c.DepthMax > 0 && len(chain) > c.DepthMax {
		return fmt.Errorf("a chain of %d certificates exceeds IceSSL.VerifyDepthMax", len(chain))
	}
	var rules TrustRules
	for _, scope := range scopes {
		rules = append(rules, c.Trust[scope]...)
	}
	switch {
	case len(rules) == 0:
	case len(chain) == 0:
		return errors.New("IceSSL.TrustOnly requires a certificate")
	case !rules.admit(chain[0].Subject.Names):
		return fmt.Errorf("IceSSL.TrustOnly rejects %q", chain[0].Subject)
	}
	return nil
}
