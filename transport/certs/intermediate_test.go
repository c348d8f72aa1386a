package certs

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"strings"
	"testing"
	"time"
)

func TestExpiryCoversTheIntermediatesOfTheLongestChain(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now().Truncate(time.Second)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	newCA := func(name string) *Authority {
		template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true, IsCA: true}
		pair, err := createPair(template, nil, now.Add(-100*day), 1000*day)
		check(err)
		return &Authority{Cluster: "demo", Cert: pair.Cert, Key: pair.Key}
	}
	root, other, issuer := newCA("root"), newCA("other"), newCA("issuer")
	encode := func(der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	signedBy := func(parent *Authority, left time.Duration) string {
		template := *issuer.Cert
		template.NotAfter = now.Add(left)
		der, err := x509.CreateCertificate(rand.Reader, &template, parent.Cert, &issuer.Key.PublicKey, parent.Key)
		check(err)
		return encode(der)
	}
	leaf, err := issuer.Issue(Name{Node: "n1"}, nil, now.Add(-day), 90*day)
	check(err)
	for name, c := range map[string]struct {
		chain   string
		left    time.Duration
		problem string
	}{
		"healthy":                   {signedBy(root, 50*day), 50 * day, ""},
		"due":                       {signedBy(root, time.Hour), time.Hour, "n1.crt expires"},
		"expired":                   {signedBy(root, -time.Hour), -time.Hour, "n1.crt expired"},
		"expired cross-certificate": {signedBy(other, -time.Hour) + signedBy(root, 50*day), 50 * day, ""},
		"lasting cross-certificate": {signedBy(other, 50*day) + signedBy(root, time.Hour), time.Hour, "n1.crt expires"},
		"renewal last":              {signedBy(root, time.Hour) + signedBy(root, 50*day), 50 * day, ""},
		"renewal first":             {signedBy(root, 50*day) + signedBy(root, -time.Hour), 50 * day, ""},
	} {
		dir := t.TempDir()
		files := Files{Cert: dir + "/n1.crt", Key: dir + "/n1.key", CA: dir + "/ca.crt"}
		check(root.Save(dir, false))
		check(leaf.Save(files.Cert, files.Key, false))
		check(os.WriteFile(files.Cert, []byte(encode(leaf.Cert.Raw)+c.chain), 0o600))
		s, err := Open(files, nil)
		check(err)
		if _, ends := s.Ends(); ends.Sub(now) != c.left {
			t.Errorf("%s: the first CA ends in %v, want %v", name, ends.Sub(now), c.left)
		}
		problems := strings.Join(s.Problems(now), "; ")
		if !strings.Contains(problems, c.problem) || (problems == "") != (c.problem == "") {
			t.Errorf("%s: problems = %q, want %q", name, problems, c.problem)
		}
	}
}

func TestExpiringRootIsReportedInTheCAFile(t *testing.T) {
	root := authority(t, "demo")
	s := openNode(t, root)
	problems := strings.Join(s.Problems(root.Cert.NotAfter.Add(-time.Hour)), "; ")
	if want := "a CA in " + s.files.CA + " expires"; !strings.Contains(problems, want) {
		t.Errorf("problems = %q, want %q", problems, want)
	}
}
