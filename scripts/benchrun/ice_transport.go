package main

import (
	"os"

	"floe/transport/certs"
)

// overTransport returns the system whose servers can reach subscribers over a transport, and the subscribers' options.
// An empty transport means tcp. Over ssl, both ends present a certificate.
func (b *bench) overTransport(kind system, transport string) (system, []string, error) {
	if transport == "" {
		return kind, nil, nil
	}
	const host = "127.0.0.1"
	options := []string{"--endpoints", transport + " -h " + host}
	if transport != "ssl" {
		return kind, options, nil
	}

	dir, err := os.MkdirTemp(b.temp, "certificates")
	if err != nil {
		return kind, nil, err
	}
	if err := makeCertificates(dir, []nodeConfig{{id: "server", ip: host}, {id: "subscriber", ip: host}}); err != nil {
		return kind, nil, err
	}

	for _, property := range sslProperties(certificateFiles(dir, "subscriber")) {
		options = append(options, "--"+property)
	}
	return kind.withSSL(certificateFiles(dir, "server")), options, nil
}

// sslProperties returns the properties with which a C++ Ice program uses a certificate.
func sslProperties(files certs.Files) []string {
	return []string{
		"Ice.Plugin.IceSSL=IceSSL:createIceSSL",
		"IceSSL.CAs=" + files.CA, "IceSSL.CertFile=" + files.Cert, "IceSSL.KeyFile=" + files.Key,
	}
}
