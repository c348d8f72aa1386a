package lab

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"floe/fsm"
	"floe/transport/certs"
)

const (
	// admin is the holder of the client certificate with which the lab runs floe commands.
	admin = "admin"
	// certificateMargin is how long before and after now the certificates are valid. It covers the clock faults of a
	// random schedule.
	certificateMargin = 25 * 365 * 24 * time.Hour
)

// secret returns the path of a file that belongs to the node's cluster.
func (n *Node) secret(name string) string {
	return filepath.Join(n.lab.dir, "tls-"+siteName(n.Far), name)
}

// makeCertificates creates a CA, the certificates and a gossip key for each cluster of a lab with TLS.
func (l *Lab) makeCertificates() error {
	if !l.TLS {
		return nil
	}
	return errors.Join(certify(l.Site(false)), certify(l.Site(true)))
}

func certify(nodes []*Node) error {
	if len(nodes) == 0 {
		return nil
	}
	n := nodes[0]
	from := time.Now().Add(-certificateMargin)
	ca, err := certs.NewAuthority(siteName(n.Far), from, 2*certificateMargin+24*time.Hour) // it must outlive them
	if err != nil {
		return err
	}
	issue := func(file string, name certs.Name, hosts ...string) error {
		pair, err := ca.Issue(name, hosts, from, 2*certificateMargin)
		if err != nil {
			return err
		}
		return pair.Save(n.secret(file+".crt"), n.secret(file+".key"), false)
	}
	key := make([]byte, 32)
	rand.Read(key)
	errs := []error{ca.Save(n.secret(""), false), issue(admin, certs.Name{Role: fsm.RoleCluster, Person: admin}),
		os.WriteFile(n.secret("gossip.key"), []byte(base64.StdEncoding.EncodeToString(key)), 0o600)}
	for _, n := range nodes {
		errs = append(errs, issue(n.Name, certs.Name{Node: n.Name}, n.Host))
	}
	return errors.Join(errs...)
}

// Admin returns the files of an administrator of the node's cluster, in a lab with TLS.
func (n *Node) Admin() certs.Files { return n.files(admin) }

func (n *Node) files(holder string) certs.Files {
	return certs.Files{CA: n.secret(certs.AuthorityCert), Cert: n.secret(holder + ".crt"),
		Key: n.secret(holder + ".key")}
}

// tlsFlags returns the flags with which a node or the administrator presents its certificate, if the lab has TLS.
func (n *Node) tlsFlags(holder string) []string {
	if !n.lab.TLS {
		return nil
	}
	f := n.files(holder)
	return []string{"--tls-ca", f.CA, "--tls-cert", f.Cert, "--tls-key", f.Key}
}

// tokenFlags returns the flag that passes the node's latest join token, if it has one.
func (l *Lab) tokenFlags(n *Node) []string {
	file := n.secret(n.Name + ".token")
	if _, err := os.Stat(file); err != nil {
		return nil
	}
	return []string{"--join-token-file", file}
}

// Invite gets the node a new join token from the other nodes, if the lab has TLS.
func (l *Lab) Invite(ctx context.Context, n *Node) error {
	if !l.TLS {
		return nil
	}
	token, err := n.floe(ctx, "token", "join", "--ttl", "10m", "--addr", strings.Join(l.others(n, (*Node).HTTP), ","))
	if err != nil {
		return err
	}
	return os.WriteFile(n.secret(n.Name+".token"), []byte(token), 0o600)
}

// inviteTimeout is how long tryInvite waits for a leader.
const inviteTimeout = 15 * time.Second

// tryInvite prepares the start of a node that has lost its data. If it fails, Readmit invites the node again.
func (l *Lab) tryInvite(ctx context.Context, n *Node) {
	ctx, cancel := context.WithTimeout(ctx, inviteTimeout)
	defer cancel()
	for l.Invite(ctx, n) != nil && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
}
