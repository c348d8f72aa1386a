package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"

	"github.com/hashicorp/go-hclog"
)

// OpenIce reads the certificate files for Ice over ssl. The certificates need no floe URI. Either the certificate and
// key, or the CA, may be omitted.
func OpenIce(files Files, log hclog.Logger) (*Source, error) {
	return open(&Source{files: files, ice: true}, log)
}

// IceServer returns the TLS configuration of an Ice listener. If ask is set, it requests an optional client
// certificate, and rejects one from an unknown CA. Otherwise a source with a CA requests one but accepts any.
// The source must have a certificate and, if ask is set, a CA.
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

// ErrNoCertificate ends the handshake of a client that needs a certificate and sends none.
var ErrNoCertificate = errors.New("the client sent no certificate")

// IceServerForNamed is like [Source.IceServer], but a client on another host needs a certificate from the source's CAs.
// The error for a client without one ends with remedy.
func (s *Source) IceServerForNamed(ask bool, remedy string) *tls.Config {
	outer := s.IceServer(ask)
	forAnyone := outer.GetConfigForClient
	outer.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := forAnyone(hello)
		from, _ := netip.ParseAddrPort(hello.Conn.RemoteAddr().String()) // an invalid address is not loopback
		if err != nil || from.Addr().IsLoopback() {
			return config, err
		}
		config.ClientAuth = tls.VerifyClientCertIfGiven
		config.ClientCAs = s.current.Load().pool // never nil, which would select the system's CAs
		config.VerifyConnection = func(state tls.ConnectionState) error {
			if len(state.VerifiedChains) == 0 {
				return fmt.Errorf("%w: %s", ErrNoCertificate, remedy)
			}
			return nil
		}
		return config, nil
	}
	return outer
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
