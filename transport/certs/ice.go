package certs

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/hashicorp/go-hclog"
)

// OpenIce reads the certificate files for Ice over ssl. The certificates need no floe URI. Either the certificate and
// key, or the CA, may be omitted.
func OpenIce(files Files, log hclog.Logger) (*Source, error) {
	return open(&Source{files: files, ice: true}, log)
}

// IceServer returns the TLS configuration of an Ice listener. If ask is set, it requests an optional client
// certificate, and rejects one from an unknown CA. Otherwise a source with a CA requests one but accepts any, which
// the caller can check with [Source.VerifyClient]. The source must have a certificate and, if ask is set, a CA.
func (s *Source) IceServer(ask bool) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			h := s.current.Load()
			config := &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true}
			config.Certificates = []tls.Certificate{h.pair}
			if ask {
				config.ClientAuth, config.ClientCAs = tls.VerifyClientCertIfGiven, h.pool
			} else if s.files.CA != "" {
				config.ClientAuth, config.ClientCAs = tls.RequestClientCert, h.pool
			}
			return config, nil
		},
	}
}

// VerifyClient returns an error unless chain is a client certificate from one of the source's own CAs.
func (s *Source) VerifyClient(chain []*x509.Certificate) error {
	return s.current.Load().verify(chain, x509.ExtKeyUsageClientAuth)
}

// IceClient returns the TLS configuration for calling Ice applications, based on the current files. The server's
// certificate must match the host, and come from the source's CAs or those of linked clusters. The source must have a
// CA.
func (s *Source) IceClient() *tls.Config {
	h := s.current.Load()
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		RootCAs:    h.known,
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if h.pair.Leaf != nil && request.SupportsCertificate(&h.pair) == nil {
				return &h.pair, nil
			}
			return &tls.Certificate{}, nil // send no certificate rather than one that would be rejected
		},
	}
}
