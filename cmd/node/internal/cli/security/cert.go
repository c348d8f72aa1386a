package security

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
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/fsm"
	"floe/transport/certs"
)

// CertCommands returns floe cert and its subcommands.
func CertCommands() []*command.Spec {
	shared := func(own func(*pflag.FlagSet)) func(*pflag.FlagSet) {
		return func(f *pflag.FlagSet) {
			f.Var(flagvalue.Text("floe-certs"), "dir", "`DIR` with the CA's files, where new files are written")
			f.Bool("force", false, "replace existing files, and keep them as FILE.1, FILE.2 and so on")
			own(f)
		}
	}
	return []*command.Spec{
		{Name: "cert", Short: "create, inspect and revoke certificates", Example: "floe cert ca --dir certs --cluster demo"},
		{Name: "ca", Parent: "cert", Local: true,
			Short: "create a cluster's CA",
			Long: `Create a certificate authority (CA) for one cluster: ca.crt, which every node and
client needs, and ca.key, which signs certificates. Anyone with ca.key can
impersonate any node: keep it off the nodes.`,
			Flags: shared(func(f *pflag.FlagSet) {
				f.Var(flagvalue.Text(""), "cluster", "cluster `NAME` in all its certificates (required)")
				f.Var(flagvalue.Duration(certs.AuthorityLife), "valid", "validity period")
			}),
			Example: "floe cert ca --dir certs --cluster demo",
			Run:     runCertCA},
		{Name: "node", Parent: "cert", Local: true,
			Short: "create a node certificate",
			Long: `Create a node's certificate and key: ID.crt and ID.key. Nodes authenticate each
other by the id, not by address. --host is for browsers, Ice clients and NATS
clients, which verify the host name.`,
			Flags: shared(func(f *pflag.FlagSet) {
				f.Var(flagvalue.Text(""), "id", "the node's `ID` (required)")
				f.Var(&flagvalue.Repeated{Kind: "host"}, "host",
					"a `NAME` or address of the node; repeat the flag or separate with commas")
				f.Var(flagvalue.Duration(certs.CertificateLife), "valid", "validity period")
			}),
			Example: "floe cert node --dir certs --id n1 --host 10.0.0.1 --host n1.example.net",
			Run:     runCertNode},
		{Name: "client", Parent: "cert", Local: true,
			Short: "create a client certificate",
			Long: `Create a client's certificate and key: NAME.crt and NAME.key. It carries a role:
read, publish, operate (topics, links, routes, MEIDs) or cluster (members, keys,
tokens, restore). Each role includes those before it.`,
			Flags: shared(func(f *pflag.FlagSet) {
				f.Var(flagvalue.Text(""), "name", "`NAME` in the audit log (required)")
				f.Var(flagvalue.Choice("read", "read", "publish", "operate", "cluster"), "role", "the client's role")
				f.Var(&flagvalue.Repeated{Kind: "host"}, "host", "a `NAME` or address at which the client is an Ice subscriber over ssl; repeatable")
				f.Var(flagvalue.Duration(certs.CertificateLife), "valid", "validity period")
			}),
			Example: "floe cert client --dir certs --name alice --role operate",
			Run:     runCertClient},
		{Name: "list", Parent: "cert", HasJSON: true, HasStale: true,
			Short: "list the certificates in use",
			Long: `List the unexpired certificates of clients and nodes that a running node has seen
since its start, or that an Ice subscription records. CA identifies the issuer, as
floe cert show prints it for a CA's file. EXPIRES is the certificate's own end.
Its intermediate CA may end earlier; floe status warns of that.`,
			Example: "floe cert list",
			Run:     runCertList},
		{Name: "revoke", Parent: "cert", Args: "FILE|ID|cert:NAME", Min: 1, Max: 1, HasJSON: true,
			Short: "withdraw certificates in the whole cluster",
			Long: `Withdraw a certificate permanently. Name it by its file, or by the id that floe
cert list prints. Its connections are closed, and the Ice subscriptions that were
made with it are removed. Other certificates with the same name stay valid.

cert:NAME withdraws all certificates of that name that were issued so far, also
those that are not installed yet, except those that running nodes use. A CA that
backdates must wait to issue the name again; --diff shows the earliest NotBefore.`,
			Flags:   addAccessFlags,
			Example: "floe cert revoke certs/alice.crt",
			Run:     runCertRevoke},
		{Name: "show", Parent: "cert", Args: "FILE", Min: 1, Max: 1, HasJSON: true, Local: true,
			Short:   "show the subject and validity of certificates",
			Example: "floe cert show certs/n1.crt",
			Run:     runCertShow},
	}
}

func runCertCA(_ context.Context, s *command.Session, c *command.Call) error {
	if err := c.NeedFlags("cert ca", "cluster"); err != nil {
		return err
	}
	a, err := certs.NewAuthority(c.Text("cluster"), time.Now(), c.Duration("valid"))
	if err != nil {
		return err
	}
	dir := c.Text("dir")
	if err := keepReplaced(s, c, filepath.Join(dir, certs.AuthorityCert), filepath.Join(dir, certs.AuthorityKey)); err != nil {
		return err
	}
	if err := a.Save(dir, c.Bool("force")); err != nil {
		return err
	}
	s.Linef("give %s to every node and client, and keep %s secret",
		filepath.Join(c.Text("dir"), certs.AuthorityCert), filepath.Join(c.Text("dir"), certs.AuthorityKey))
	return nil
}

func runCertNode(_ context.Context, s *command.Session, c *command.Call) error {
	if err := c.NeedFlags("cert node", "id"); err != nil {
		return err
	}
	if err := cluster.CheckID(c.Text("id")); err != nil {
		return err
	}
	return issue(s, c, certs.Name{Node: c.Text("id")}, c.Text("id"))
}

func runCertClient(_ context.Context, s *command.Session, c *command.Call) error {
	if err := c.NeedFlags("cert client", "name"); err != nil {
		return err
	}
	if err := cluster.CheckID(c.Text("name")); err != nil {
		return fmt.Errorf("--name: %w", err)
	}
	return issue(s, c, certs.Name{Role: fsm.Role(c.Text("role")), Person: c.Text("name")}, c.Text("name"))
}

// issue creates a certificate and writes it and its key to FILE.crt and FILE.key.
func issue(s *command.Session, c *command.Call, name certs.Name, file string) error {
	hosts := strings.FieldsFunc(c.Text("host"), func(r rune) bool { return r == ',' || r == ' ' })
	dir := c.Text("dir")
	if file == "ca" {
		return errors.New("the name ca is reserved for the CA's files; choose another")
	}
	a, err := certs.LoadAuthority(dir)
	if err != nil {
		return err
	}
	pair, err := a.Issue(name, hosts, time.Now(), c.Duration("valid"))
	if err != nil {
		return err
	}
	certFile, keyFile := filepath.Join(dir, file+".crt"), filepath.Join(dir, file+".key")
	if err := keepReplaced(s, c, certFile, keyFile); err != nil {
		return err
	}
	if err := pair.Save(certFile, keyFile, c.Bool("force")); err != nil {
		return err
	}
	s.Linef("%s, %s: %s, until %s", certFile, keyFile, name, pair.Cert.NotAfter.UTC().Format(time.DateOnly))
	return nil
}

// keepReplaced copies the files that --force is about to replace. A replaced certificate stays valid, and revoking it
// needs its id.
func keepReplaced(s *command.Session, c *command.Call, files ...string) error {
	if !c.Bool("force") {
		return nil
	}
	suffix := unusedSuffix(files)
	for _, file := range files {
		content, err := certs.ReadFile(file)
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
		console.Fprintf(s.Err, "note: the replaced %s is kept as %s, and stays valid\n", file, file+suffix)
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

func runCertShow(_ context.Context, s *command.Session, c *command.Call) error {
	all, err := certs.ReadCertificates(c.Args[0])
	if err != nil {
		return err
	}
	shown := make([]shownCert, len(all))
	for i, cert := range all {
		shown[i] = showCert(cert, time.Now())
	}
	return s.Print(shown, func() {
		for _, x := range shown {
			s.Linef("%s, by %s, good %s to %s",
				x.Subject, x.Issuer, x.Begins.Format(time.DateOnly), x.Ends.Format(time.DateOnly))
			for _, line := range [][2]string{{"cluster", x.Cluster}, {"node", x.Node}, {"role", x.Role}, {"problem", x.Problem}} {
				if line[1] != "" {
					s.Linef("  %s %s", line[0], line[1])
				}
			}
			s.PrintEach("  host %s", x.Hosts)
			s.Linef("  id %s", x.ID)
			if x.CA != "" {
				s.Linef("  ca %s", x.CA)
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
