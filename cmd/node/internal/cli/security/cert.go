package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cluster"
	"floe/cluster/atomicfile"
	"floe/fsm"
	"floe/transport/certs"
)

func certCommands() []*command {
	shared := func(own func(*pflag.FlagSet)) func(*pflag.FlagSet) {
		return func(f *pflag.FlagSet) {
			f.Var(newText("floe-certs"), "dir", "`DIR` with the CA's files, where new files are written")
			f.Bool("force", false, "replace existing files, and keep them as FILE.1, FILE.2 and so on")
			own(f)
		}
	}
	return []*command{
		{name: "cert", short: "create, inspect and revoke certificates", example: "floe cert ca --dir certs --cluster demo"},
		{name: "ca", parent: "cert", local: true,
			short: "create a cluster's CA",
			long: `Create a certificate authority (CA) for one cluster: ca.crt, which every node and
client needs, and ca.key, which signs certificates. Anyone with ca.key can
impersonate any node: keep it off the nodes.`,
			flags: shared(func(f *pflag.FlagSet) {
				f.Var(newText(""), "cluster", "cluster `NAME` in all its certificates (required)")
				f.Var(newDuration(certs.AuthorityLife), "valid", "validity period")
			}),
			example: "floe cert ca --dir certs --cluster demo",
			run:     runCertCA},
		{name: "node", parent: "cert", local: true,
			short: "create a node certificate",
			long: `Create a node's certificate and key: ID.crt and ID.key. Nodes authenticate each
other by the id, not by address. --host is for browsers, Ice clients and NATS
clients, which verify the host name.`,
			flags: shared(func(f *pflag.FlagSet) {
				f.Var(newText(""), "id", "the node's `ID` (required)")
				f.Var(&list{kind: "host"}, "host",
					"a `NAME` or address of the node; repeat the flag or separate with commas")
				f.Var(newDuration(certs.CertificateLife), "valid", "validity period")
			}),
			example: "floe cert node --dir certs --id n1 --host 10.0.0.1 --host n1.example.net",
			run:     runCertNode},
		{name: "client", parent: "cert", local: true,
			short: "create a client certificate",
			long: `Create a client's certificate and key: NAME.crt and NAME.key. It carries a role:
read, publish, operate (topics, links, routes, MEIDs) or cluster (members, keys,
tokens, restore). Each role includes those before it.`,
			flags: shared(func(f *pflag.FlagSet) {
				f.Var(newText(""), "name", "`NAME` in the audit log (required)")
				f.Var(newChoice("read", "read", "publish", "operate", "cluster"), "role", "the client's role")
				f.Var(&list{kind: "host"}, "host", "a `NAME` or address at which the client is an Ice subscriber over ssl; repeatable")
				f.Var(newDuration(certs.CertificateLife), "valid", "validity period")
			}),
			example: "floe cert client --dir certs --name alice --role operate",
			run:     runCertClient},
		{name: "list", parent: "cert", hasJSON: true, hasStale: true,
			short: "list the certificates in use",
			long: `List the unexpired certificates of clients and nodes that a running node has seen
since its start, or that an Ice subscription records. CA identifies the issuer, as
floe cert show prints it for a CA's file.`,
			example: "floe cert list",
			run:     runCertList},
		{name: "revoke", parent: "cert", args: "FILE|ID|cert:NAME", min: 1, max: 1, hasJSON: true,
			short: "withdraw certificates in the whole cluster",
			long: `Withdraw a certificate permanently. Name it by its file, or by the id that floe
cert list prints. Its connections are closed, and the Ice subscriptions that were
made with it are removed. Other certificates with the same name stay valid.

cert:NAME withdraws all certificates of that name that were issued so far, also
those that are not installed yet, except those that running nodes use. A CA that
backdates must wait to issue the name again; --diff shows the earliest NotBefore.`,
			flags:   addAccessFlags,
			example: "floe cert revoke certs/alice.crt",
			run:     runCertRevoke},
		{name: "show", parent: "cert", args: "FILE", min: 1, max: 1, hasJSON: true, local: true,
			short:   "show the subject and validity of certificates",
			example: "floe cert show certs/n1.crt",
			run:     runCertShow},
	}
}

func runCertCA(_ context.Context, s *session, c *call) error {
	if err := c.needFlags("cert ca", "cluster"); err != nil {
		return err
	}
	a, err := certs.NewAuthority(c.text("cluster"), time.Now(), c.duration("valid"))
	if err != nil {
		return err
	}
	dir := c.text("dir")
	if err := s.keepReplaced(c, filepath.Join(dir, certs.AuthorityCert), filepath.Join(dir, certs.AuthorityKey)); err != nil {
		return err
	}
	if err := a.Save(dir, c.bool("force")); err != nil {
		return err
	}
	s.linef("give %s to every node and client, and keep %s secret",
		filepath.Join(c.text("dir"), certs.AuthorityCert), filepath.Join(c.text("dir"), certs.AuthorityKey))
	return nil
}

func runCertNode(_ context.Context, s *session, c *call) error {
	if err := c.needFlags("cert node", "id"); err != nil {
		return err
	}
	if err := cluster.CheckID(c.text("id")); err != nil {
		return err
	}
	return issue(s, c, certs.Name{Node: c.text("id")}, c.text("id"))
}

func runCertClient(_ context.Context, s *session, c *call) error {
	if err := c.needFlags("cert client", "name"); err != nil {
		return err
	}
	if err := cluster.CheckID(c.text("name")); err != nil {
		return fmt.Errorf("--name: %w", err)
	}
	return issue(s, c, certs.Name{Role: fsm.Role(c.text("role")), Person: c.text("name")}, c.text("name"))
}

// issue creates a certificate and writes it and its key to FILE.crt and FILE.key.
func issue(s *session, c *call, name certs.Name, file string) error {
	hosts := strings.FieldsFunc(c.text("host"), func(r rune) bool { return r == ',' || r == ' ' })
	dir := c.text("dir")
	if file == "ca" {
		return errors.New("the name ca is reserved for the CA's files; choose another")
	}
	a, err := certs.LoadAuthority(dir)
	if err != nil {
		return err
	}
	pair, err := a.Issue(name, hosts, time.Now(), c.duration("valid"))
	if err != nil {
		return err
	}
	certFile, keyFile := filepath.Join(dir, file+".crt"), filepath.Join(dir, file+".key")
	if err := s.keepReplaced(c, certFile, keyFile); err != nil {
		return err
	}
	if err := pair.Save(certFile, keyFile, c.bool("force")); err != nil {
		return err
	}
	s.linef("%s, %s: %s, until %s", certFile, keyFile, name, pair.Cert.NotAfter.UTC().Format(time.DateOnly))
	return nil
}

// keepReplaced copies the files that --force is about to replace. A replaced certificate stays valid, and revoking it
// needs its id.
func (s *session) keepReplaced(c *call, files ...string) error {
	if !c.bool("force") {
		return nil
	}
	suffix := unusedSuffix(files)
	for _, file := range files {
		content, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		err = atomicfile.Replace(file+suffix, func(f *os.File) error {
			_, err := f.Write(content)
			return err
		})
		if err != nil {
			return err
		}
		fprintf(s.err, "note: the replaced %s is kept as %s, and stays valid\n", file, file+suffix)
	}
	return nil
}

// unusedSuffix returns the first of .1, .2 and so on with which none of the files exists.
func unusedSuffix(files []string) string {
	for n := 1; ; n++ {
		suffix := fmt.Sprintf(".%d", n)
		exists := func(file string) bool {
			_, err := os.Lstat(file + suffix)
			return err == nil
		}
		if !slices.ContainsFunc(files, exists) {
			return suffix
		}
	}
}

// shownCert is the JSON output of floe cert show.
type shownCert struct {
	Subject string    `json:"subject"`
	Issuer  string    `json:"issuer"`
	Cluster string    `json:"cluster,omitempty"`
	Node    string    `json:"node,omitempty"`
	Role    string    `json:"role,omitempty"`
	Hosts   []string  `json:"hosts,omitempty"`
	Begins  time.Time `json:"begins"`
	Ends    time.Time `json:"ends"`
	Problem string    `json:"problem,omitempty"`
	ID      string    `json:"id"`
	CA      string    `json:"ca,omitempty"` // only for a CA
}

func runCertShow(_ context.Context, s *session, c *call) error {
	all, err := certs.ReadCertificates(c.args[0])
	if err != nil {
		return err
	}
	shown := make([]shownCert, len(all))
	for i, cert := range all {
		shown[i] = showCert(cert, time.Now())
	}
	return s.print(shown, func() {
		for _, x := range shown {
			s.linef("%s, by %s, good %s to %s",
				x.Subject, x.Issuer, x.Begins.Format(time.DateOnly), x.Ends.Format(time.DateOnly))
			for _, line := range [][2]string{{"cluster", x.Cluster}, {"node", x.Node}, {"role", x.Role}, {"problem", x.Problem}} {
				if line[1] != "" {
					s.linef("  %s %s", line[0], line[1])
				}
			}
			s.printEach("  host %s", x.Hosts)
			s.linef("  id %s", x.ID)
			if x.CA != "" {
				s.linef("  ca %s", x.CA)
			}
		}
	})
}

func showCert(cert *x509.Certificate, now time.Time) shownCert {
	x := shownCert{
		Subject: cert.Subject.CommonName, Issuer: cert.Issuer.CommonName, Hosts: cert.DNSNames,
		Begins: cert.NotBefore.UTC(), Ends: cert.NotAfter.UTC(), ID: certs.ID(cert),
	}
	if cert.IsCA {
		x.CA = certs.HolderOf(cert, [][]*x509.Certificate{{cert}}).Authorities[0]
	}
	for _, ip := range cert.IPAddresses {
		x.Hosts = append(x.Hosts, ip.String())
	}
	name, err := certs.NameOf(cert)
	if err == nil {
		x.Cluster, x.Node, x.Role = name.Cluster, name.Node, string(name.Role)
	} else if !cert.IsCA {
		x.Problem = err.Error()
	}
	if now.After(cert.NotAfter) {
		x.Problem = "expired"
	}
	return x
}
