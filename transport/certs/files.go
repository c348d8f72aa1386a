package certs

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"floe/cluster/atomicfile"
)

// File names in a CA's directory.
const (
	AuthorityCert = "ca.crt"
	AuthorityKey  = "ca.key"
)

// Save writes the CA's certificate and key to dir, and creates dir if needed. It fails if either file exists, unless
// force is set.
func (a *Authority) Save(dir string, force bool) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return (&Pair{a.Cert, a.Key}).Save(filepath.Join(dir, AuthorityCert), filepath.Join(dir, AuthorityKey), force)
}

// LoadAuthority reads the files that [Authority.Save] wrote.
func LoadAuthority(dir string) (*Authority, error) {
	certFile, keyFile := filepath.Join(dir, AuthorityCert), filepath.Join(dir, AuthorityKey)
	pair, err := readKeyPair(certFile, keyFile, "")
	if errors.Is(err, fs.ErrNotExist) {
		if _, certErr := os.Stat(certFile); certErr == nil {
			return nil, fmt.Errorf("the CA in %s lacks its key (%w): copy %s there to issue certificates", dir, err, AuthorityKey)
		}
		return nil, fmt.Errorf("no CA in %s (%w): create one with `floe cert ca`", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", certFile, keyFile, err)
	}
	key, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	cluster := ""
	for _, u := range pair.Leaf.URIs {
		if u.Scheme == scheme && u.Path == "/authority" {
			cluster = u.Host
		}
	}
	if !ok || !pair.Leaf.IsCA || !validPart.MatchString(cluster) {
		return nil, fmt.Errorf("%s is not a CA created by floe", certFile)
	}
	return &Authority{Cluster: cluster, Cert: pair.Leaf, Key: key}, nil
}

// Save writes the certificate and key, readable only by their owner. It fails if either file exists, unless force is
// set.
func (p *Pair) Save(certFile, keyFile string, force bool) error {
	key, err := x509.MarshalPKCS8PrivateKey(p.Key)
	if err != nil {
		return err
	}
	for _, name := range []string{certFile, keyFile} {
		if _, err := os.Lstat(name); err == nil && !force {
			return fmt.Errorf("%s exists; nothing was written. --force overwrites it", name)
		}
	}
	if err := writeAtomic(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})); err != nil {
		return err
	}
	return writeAtomic(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Cert.Raw}))
}

// writeAtomic replaces a file atomically, so that a node that polls it never sees partial content.
func writeAtomic(name string, data []byte) error {
	return atomicfile.Replace(name, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// maxFileSize is many times the size of a bundle of all public CAs. It ends the read of a device such as /dev/zero.
const maxFileSize = 16 << 20

// ReadFile returns the content of a file with certificates or a key. It fails if the file is too large to be one.
func ReadFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	content, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	if len(content) > maxFileSize {
		return nil, fmt.Errorf("%s: more than %d bytes, which is too large for certificates or a key", name, maxFileSize)
	}
	return content, err
}

// ReadCertificates reads all certificates in a PEM file. It fails if there is none.
func ReadCertificates(name string) ([]*x509.Certificate, error) {
	rest, err := ReadFile(name)
	if err != nil {
		return nil, err
	}
	rest = cleanPEM(rest)
	var all []*x509.Certificate
	for {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, cert)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: no certificate in it", name)
	}
	return all, nil
}
