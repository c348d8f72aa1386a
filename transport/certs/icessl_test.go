package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"
)

type testIdentity struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	file string // path of a PEM file with the certificate and key
}

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func saved(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func asPEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func newIdentity(t *testing.T, name string, issuer *testIdentity) *testIdentity {
	id := &testIdentity{key: orPanic(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), cert: &x509.Certificate{
		Subject:  pkix.Name{CommonName: name, Organization: []string{"Plant, Inc."}},
		NotAfter: time.Now().Add(time.Hour), IsCA: issuer == nil, BasicConstraintsValid: true,
	}}
	if issuer == nil {
		issuer = id
	}
	id.cert = orPanic(x509.ParseCertificate(orPanic(x509.CreateCertificate(rand.Reader, id.cert, issuer.cert, id.key.Public(), issuer.key))))
	id.file = saved(t, "0123abcd.0", asPEM("CERTIFICATE", id.cert.Raw)+string(orPanic(privateKeyPEM(id.key))))
	return id
}

func shakeHands(server, client IceSSL, host string) error {
	l := orPanic(tls.Listen("tcp", "127.0.0.1:0", orPanic(OpenIceSSL(server, nil)).Incoming(false, "A")))
	defer l.Close()
	near, far := orPanic(net.Dial("tcp", l.Addr().String())), orPanic(l.Accept())
	defer near.Close()
	defer far.Close()
	accepted := make(chan error)
	go func() { accepted <- far.(*tls.Conn).Handshake() }()
	err := tls.Client(near, orPanic(OpenIceSSL(client, nil)).Outgoing(host)).Handshake()
	return errors.Join(err, <-accepted)
}

func TestIceSSLVerification(t *testing.T) {
	ca := newIdentity(t, "ca", nil)
	bus, app, foreign := newIdentity(t, "bus", ca), newIdentity(t, "app", ca), newIdentity(t, "app", nil)
	trust := func(scope, text string) map[string]TrustRules {
		return map[string]TrustRules{scope: orPanic(ParseTrustRules(text))}
	}
	for name, tt := range map[string]struct {
		ok     bool
		change func(server, client *IceSSL)
	}{
		"name unchecked":         {true, func(s, c *IceSSL) { s.Files.Cert = app.file }},
		"name checked":           {false, func(s, c *IceSSL) { s.Files.Cert, c.CheckName = app.file, true }},
		"common name":            {true, func(s, c *IceSSL) { c.CheckName = true }},
		"no client certificate":  {false, func(s, c *IceSSL) { c.Files.Cert = "" }},
		"optional certificate":   {true, func(s, c *IceSSL) { c.Files.Cert, s.VerifyPeer = "", 1 }},
		"foreign client":         {false, func(s, c *IceSSL) { c.Files.Cert, s.VerifyPeer = foreign.file, 1 }},
		"foreign server":         {false, func(s, c *IceSSL) { s.Files.Cert = foreign.file }},
		"unverified server":      {true, func(s, c *IceSSL) { s.Files.Cert, c.VerifyPeer = foreign.file, 0 }},
		"server always verified": {false, func(s, c *IceSSL) { s.Files.Cert, c.VerifyPeer, c.VerifyServers = foreign.file, 0, true }},
		"no CA":                  {false, func(s, c *IceSSL) { c.Files.CA = "" }},
		"CA directory":           {true, func(s, c *IceSSL) { s.Files.CA = filepath.Dir(ca.file) }},
		"chain too long":         {false, func(s, c *IceSSL) { s.DepthMax = 1 }},
		"version too old":        {false, func(s, c *IceSSL) { s.MinVersion, c.MaxVersion = tls.VersionTLS13, tls.VersionTLS12 }},
		"trusted":                {true, func(s, c *IceSSL) { s.Trust = trust("", `CN=x; O=Plant\, Inc\2e , CN="app"`) }},
		"partly matching":        {false, func(s, c *IceSSL) { s.Trust = trust(".Server", "CN=app,OU=x") }},
		"rejected":               {false, func(s, c *IceSSL) { s.Trust = trust(".Server.A", `O="Plant, Inc.";!CN=app`) }},
		"another adapter's rule": {true, func(s, c *IceSSL) { s.Trust = trust(".Server.B", "!CN=app") }},
		"rule without a subject": {false, func(s, c *IceSSL) { s.Trust, s.VerifyPeer = trust("", "!CN=x"), 0 }},
		"untrusted server":       {false, func(s, c *IceSSL) { c.Trust = trust(".Client", "CN=x") }},
	} {
		server, client := IceSSL{Files: Files{Cert: bus.file, CA: ca.file}, VerifyPeer: 2}, IceSSL{Files: Files{Cert: app.file, CA: ca.file}, VerifyPeer: 2}
		tt.change(&server, &client)
		if err := shakeHands(server, client, "bus"); (err == nil) != tt.ok {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestKeyFormats(t *testing.T) {
	id := newIdentity(t, "bus", nil)
	cert := asPEM("CERTIFICATE", id.cert.Raw)
	encrypted := cert + asPEM("ENCRYPTED PRIVATE KEY", orPanic(pkcs8.MarshalPrivateKey(id.key, []byte("sesame"), nil)))
	//lint:ignore SA1019 the format under test
	legacy := orPanic(x509.EncryptPEMBlock(rand.Reader, "EC PRIVATE KEY", orPanic(x509.MarshalECPrivateKey(id.key)), []byte("sesame"), x509.PEMCipherAES128))
	for name, content := range map[string]string{
		"PKCS#8":         encrypted,
		"BOM and CR":     "\ufeff" + strings.ReplaceAll(encrypted, "\n", "\r"),
		"legacy PEM":     cert + string(pem.EncodeToMemory(legacy)),
		"PKCS#12":        string(orPanic(pkcs12.Modern.Encode(id.key, id.cert, nil, "sesame"))),
		"legacy PKCS#12": string(orPanic(pkcs12.LegacyDES.Encode(id.key, id.cert, nil, "sesame"))),
	} {
		file := saved(t, "identity", content)
		if pair, err := readKeyPair(file, "", "sesame"); err != nil || !id.key.Equal(pair.PrivateKey) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := readKeyPair(file, "", "wrong"); err == nil {
			t.Errorf("%s: read with the wrong password", name)
		}
	}
}

func FuzzParseTrustRules(f *testing.F) {
	for _, seed := range []string{`CN=a;!O="b;c",OU=d\,e`, "CN", ";", "CN=a,!O=b", `CN="`, "CN=a+O=b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		rules, err := ParseTrustRules(text)
		if err == nil && len(rules) == 0 && strings.TrimSpace(text) != "" {
			t.Error("a restriction was dropped")
		}
		for _, r := range rules {
			if r.matches(nil) {
				t.Errorf("%v matches every subject", r)
			}
		}
	})
}
