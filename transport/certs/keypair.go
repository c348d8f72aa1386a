package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"
)

// cleanPEM removes byte order marks and converts CRLF and CR line ends.
func cleanPEM(text []byte) []byte {
	text = bytes.ReplaceAll(text, []byte("\ufeff"), nil)
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
}

// readKeyPair reads a certificate chain and its key from PEM files, or from one
// PKCS#12 file. Without keyFile the key is in certFile.
func readKeyPair(certFile, keyFile, password string) (tls.Certificate, error) {
	chain, err := ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	const derSequence = "\x30"
	if bytes.HasPrefix(chain, []byte(derSequence)) && !bytes.Contains(chain, []byte("-----BEGIN")) {
		return decodePKCS12(chain, password)
	}
	key, err := ReadFile(cmp.Or(keyFile, certFile))
	if err != nil {
		return tls.Certificate{}, err
	}
	if key, err = decryptKey(cleanPEM(key), password); err != nil {
		return tls.Certificate{}, fmt.Errorf("cannot decrypt the private key: %w", err)
	}
	return tls.X509KeyPair(cleanPEM(chain), key)
}

func decodePKCS12(der []byte, password string) (tls.Certificate, error) {
	key, leaf, issuers, err := pkcs12.DecodeChain(der, password)
	if err != nil {
		return tls.Certificate{}, err
	}
	var chain []byte
	for _, cert := range append([]*x509.Certificate{leaf}, issuers...) {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	text, err := privateKeyPEM(key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(chain, text) // checks that they match
}

// decryptKey returns the first encrypted key in text, decrypted, or else text.
func decryptKey(text []byte, password string) ([]byte, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY":
			key, err := pkcs8.ParsePKCS8PrivateKey(block.Bytes, []byte(password))
			if err != nil {
				return nil, err
			}
			return privateKeyPEM(key)
		case block.Headers["DEK-Info"] != "":
			//lint:ignore SA1019 OpenSSL wrote this format, and a local file is no padding oracle.
			der, err := x509.DecryptPEMBlock(block, []byte(password))
			return pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: der}), err
		}
	}
	return text, nil
}

func privateKeyPEM(key any) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// hashedName matches the only files that OpenSSL trusts in a CA directory.
var hashedName = regexp.MustCompile(`^[0-9a-f]{8}\.[0-9]+$`)

// readAuthorities reads a PEM file, or a directory prepared by openssl rehash.
func readAuthorities(path string) ([]*x509.Certificate, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return ReadCertificates(path)
	}
	var all []*x509.Certificate
	for _, e := range entries {
		if hashedName.MatchString(e.Name()) {
			some, err := ReadCertificates(filepath.Join(path, e.Name()))
			if err != nil {
				return nil, err
			}
			all = append(all, some...)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: no hashed certificate names in the directory; run openssl rehash", path)
	}
	return all, nil
}
