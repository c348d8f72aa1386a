package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// Server returns the TLS configuration of a client-facing listener. Client certificates are optional, but must belong
// to this cluster.
func (s *Source) Server() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			h := s.current.Load()
			return &tls.Config{
				MinVersion:             tls.VersionTLS13,
				Certificates:           []tls.Certificate{h.pair},
				ClientAuth:             tls.VerifyClientCertIfGiven,
				ClientCAs:              h.pool,
				SessionTicketsDisabled: true,
				VerifyConnection: func(state tls.ConnectionState) error {
					if len(state.PeerCertificates) == 0 {
						return nil
					}
					return h.checkCluster(state.PeerCertificates[0])
				},
			}, nil
		},
	}
}

// checkCluster returns an error unless cert belongs to this cluster.
func (h *bundle) checkCluster(cert *x509.Certificate) error {
	name, err := NameOf(cert)
	if err != nil {
		return err
	}
	if name.Cluster != h.name.Cluster {
		return fmt.Errorf("the certificate belongs to cluster %s, this is %s", name.Cluster, h.name.Cluster)
	}
	return nil
}

// Client returns the TLS configuration for a client of nodes. files.Cert and files.Key may both be empty.
//
// The server must present a node certificate, from the client's cluster if the client has a certificate. A certificate
// without a floe URI, such as a proxy's, must instead match the requested host name; an IP address does not qualify.
func Client(files Files) (*tls.Config, error) {
	authorities, err := ReadCertificates(files.CA)
	if err != nil {
		return nil, err
	}
	h := &bundle{pool: x509.NewCertPool()}
	for _, cert := range authorities {
		h.pool.AddCert(cert)
	}
	config := &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // VerifyConnection does the verification
	}
	if files.Cert != "" {
		pair, err := readKeyPair(files.Cert, files.Key, "")
		if err != nil {
			return nil, fmt.Errorf("%s, %s: %w", files.Cert, files.Key, err)
		}
		if h.name, err = NameOf(pair.Leaf); err != nil {
			return nil, fmt.Errorf("%s: %w", files.Cert, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if err := h.verifyServer(state); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return nil
	}
	return config, nil
}

func (h *bundle) verifyServer(state tls.ConnectionState) error {
	if err := h.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth); err != nil {
		return err
	}
	name, err := NameOf(state.PeerCertificates[0])
	switch {
	case errors.Is(err, ErrNoName):
		return state.PeerCertificates[0].VerifyHostname(state.ServerName)
	case err != nil:
		return err
	case name.Node == "":
		return fmt.Errorf("the server's certificate is for %s, not for a node", name)
	case h.name.Cluster != "" && h.name.Cluster != name.Cluster:
		return fmt.Errorf("the server belongs to cluster %s, your certificate to %s", name.Cluster, h.name.Cluster)
	}
	return nil
}
