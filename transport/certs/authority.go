package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"
)

// Default lifetimes of a CA and of the certificates that it issues.
const (
	AuthorityLife   = 10 * 365 * 24 * time.Hour
	CertificateLife = 365 * 24 * time.Hour
)

// backdate is how long before its creation a certificate becomes valid, to allow for clock skew.
const backdate = 5 * time.Minute

// Authority is the CA of one cluster. Its key allows impersonating any node of the cluster.
type Authority struct {
	Cluster string
	Cert    *x509.Certificate
	Key     *ecdsa.PrivateKey
}

// Pair is a certificate with its key.
type Pair struct {
	Cert *x509.Certificate
	Key  *ecdsa.PrivateKey
}

// NewAuthority creates a CA for the named cluster, valid from now for life.
func NewAuthority(cluster string, now time.Time, life time.Duration) (*Authority, error) {
	if !validPart.MatchString(cluster) {
		return nil, Name{Cluster: cluster}.Check()
	}
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "floe authority of " + cluster},
		URIs:                  []*url.URL{{Scheme: scheme, Host: cluster, Path: "/authority"}},
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	pair, err := createPair(template, nil, now, life)
	if err != nil {
		return nil, err
	}
	return &Authority{Cluster: cluster, Cert: pair.Cert, Key: pair.Key}, nil
}

// Issue creates a certificate for name. hosts are the host names and IP addresses that browsers and Ice applications
// verify. Nodes and the CLI verify the node id instead. A client with hosts can also be an Ice subscriber over ssl.
func (a *Authority) Issue(name Name, hosts []string, now time.Time, life time.Duration) (*Pair, error) {
	name.Cluster = a.Cluster
	if err := name.Check(); err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name.Person},
		URIs:        []*url.URL{name.URI()},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if name.Node != "" {
		template.Subject.CommonName = name.Node
	}
	if name.Node != "" || len(hosts) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
			continue
		}
		template.DNSNames = append(template.DNSNames, h)
	}
	if end := now.Add(life); end.After(a.Cert.NotAfter) {
		return nil, fmt.Errorf("a certificate until %s would outlive its CA, which expires %s",
			day(end), day(a.Cert.NotAfter))
	}
	return createPair(template, a, now, life)
}

// createPair generates a key and a certificate signed by issuer, or self-signed if issuer is nil.
func createPair(template *x509.Certificate, issuer *Authority, now time.Time, life time.Duration) (*Pair, error) {
	if life <= 0 {
		return nil, errors.New("a certificate needs a lifetime above zero")
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.SerialNumber = newSerial(now)
	template.NotBefore, template.NotAfter = now.Add(-backdate), now.Add(life)
	parent, signer := template, key
	if issuer != nil {
		parent, signer = issuer.Cert, issuer.Key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &Pair{Cert: cert, Key: key}, nil
}

func day(t time.Time) string { return t.UTC().Format("2006-01-02") }
