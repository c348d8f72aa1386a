package main

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"time"

	"floe/fsm"
	"floe/transport/certs"
)

const (
	clientName    = "client" // holder of the certificate that all clients present
	gossipKeyFile = "gossip.key"
)

// makeCertificates creates a CA, certificates for the nodes and the client, and a gossip key in dir.
func makeCertificates(dir string, nodes []nodeConfig) error {
	now := time.Now()
	ca, err := certs.NewAuthority("bench", now, 2*365*24*time.Hour)
	if err != nil {
		return err
	}
	issue := func(holder string, name certs.Name, hosts ...string) error {
		pair, err := ca.Issue(name, hosts, now, 365*24*time.Hour)
		if err != nil {
			return err
		}
		files := certificateFiles(dir, holder)
		return pair.Save(files.Cert, files.Key, false)
	}
	errs := []error{
		ca.Save(dir, false),
		issue(clientName, certs.Name{Role: fsm.RoleCluster, Person: clientName}),
		os.WriteFile(filepath.Join(dir, gossipKeyFile), newGossipKey(), 0o600),
	}
	for _, n := range nodes {
		errs = append(errs, issue(n.id, certs.Name{Node: n.id}, n.ip))
	}
	return errors.Join(errs...)
}

func newGossipKey() []byte {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.AppendEncode(nil, key)
}

func certificateFiles(dir, holder string) certs.Files {
	path := filepath.Join(dir, holder)
	return certs.Files{CA: filepath.Join(dir, certs.AuthorityCert), Cert: path + ".crt", Key: path + ".key"}
}
