// Package testca issues certificates and writes their files, for tests.
package testca

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/transport/certs"
)

// CA is a certificate authority with a directory for its files.
type CA struct {
	*certs.Authority
	// File is the path of its certificate.
	File string
	t    testing.TB
}

// New returns a CA that is valid from now for a day.
func New(t testing.TB, cluster string) *CA {
	a, err := certs.NewAuthority(cluster, time.Now(), 24*time.Hour)
	check(t, err)
	return From(t, a)
}

// From returns the CA of an existing authority.
func From(t testing.TB, a *certs.Authority) *CA {
	dir := t.TempDir()
	check(t, a.Save(dir, false))
	return &CA{a, filepath.Join(dir, certs.AuthorityCert), t}
}

// Client issues a client's certificate, which also serves at 127.0.0.1.
func (ca *CA) Client(name string, role fsm.Role, life time.Duration) tls.Certificate {
	pair, err := ca.Issue(certs.Name{Person: name, Role: role}, []string{"127.0.0.1"}, time.Now(), life)
	check(ca.t, err)
	return tls.Certificate{Certificate: [][]byte{pair.Cert.Raw}, PrivateKey: pair.Key, Leaf: pair.Cert}
}

// Presented returns the state of a connection whose client presented c.
func Presented(c tls.Certificate) *tls.ConnectionState {
	return &tls.ConnectionState{PeerCertificates: []*x509.Certificate{c.Leaf}}
}

// Write replaces a CA file with the certificates of the given CAs.
func Write(t testing.TB, file string, all ...*CA) {
	var text []byte
	for _, ca := range all {
		own, err := os.ReadFile(ca.File)
		check(t, err)
		text = append(text, own...)
	}
	check(t, os.WriteFile(file+".new", text, 0o600))
	check(t, os.Rename(file+".new", file))
}

// Trust returns a running source that trusts the CAs, and a function that replaces them and waits for the reload.
func Trust(t testing.TB, all ...*CA) (_ *certs.Source, replace func(...*CA)) {
	file := filepath.Join(t.TempDir(), certs.AuthorityCert)
	Write(t, file, all...)
	s, err := certs.OpenIce(certs.Files{CA: file}, nil)
	check(t, err)
	reload := make(chan os.Signal)
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context(), reload) })
	t.Cleanup(running.Wait)
	return s, func(all ...*CA) {
		Write(t, file, all...)
		changed := s.Changed()
		reload <- nil
		<-changed
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
