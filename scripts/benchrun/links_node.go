package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// siteNode is the floe node of a site. It is controlled with floe's commands, because an HTTP client would dial outside
// the line's namespace.
type siteNode struct {
	*child
	run      *lineRun
	site     site
	flags    []string // additional flags of "floe start"
	tlsFlags []string // flags of every command
}

func (r *lineRun) newNode(at site, flags ...string) *siteNode {
	return &siteNode{run: r, site: at, flags: flags}
}

func (n *siteNode) httpAddress() string { return n.site.address("127.0.0.1", httpPort) }

// start starts or restarts the node, and waits until it listens.
func (n *siteNode) start(ctx context.Context) (err error) {
	name := n.site.String()
	config := nodeConfig{
		id: name, dir: filepath.Join(n.run.dir, name), ip: nearIP, http: n.httpAddress(), rmrTopics: "off", rtg: "off",
		peer: n.site.address(nearIP, peerPort), ice: n.site.address(nearIP, clientPort), rmr: n.site.address(nearIP, publishPort),
		nats: n.site.address(nearIP, natsPort),
	}
	flags := []string{"--log-level", "warn", "--allow-from", "10.0.0.0/24"}
	if n.tlsFlags == nil {
		flags = append(flags, "--insecure=peer")
	} else {
		config.nats = "" // its clients would need certificates
	}
	command := config.floeCommand(n.run.floePath, slices.Concat(flags, n.tlsFlags, n.flags)...)
	if n.child, err = n.run.start(command[0], command[1:]...); err != nil {
		return err
	}
	return await(ctx, n.child, ping, config.ice)
}

// command runs a floe command against the node.
func (n *siteNode) command(ctx context.Context, args ...string) error {
	return n.run.floe(ctx, slices.Concat(args, n.tlsFlags, []string{"--addr", n.httpAddress()})...)
}

// startWithTopics starts the node and creates the topics.
func (n *siteNode) startWithTopics(ctx context.Context, durable bool) error {
	if err := n.start(ctx); err != nil {
		return err
	}
	if err := n.command(ctx, append([]string{"create"}, n.run.allTopics()...)...); err != nil || !durable {
		return err
	}
	return n.command(ctx, "policy", "set", busyTopic, "--durable")
}

// enableTLS gives the node a CA and a certificate, and makes it trust the CA of the other site.
func (n *siteNode) enableTLS(ctx context.Context) error {
	name := n.site.String()
	dirOf := func(s site) string { return filepath.Join(n.run.dir, s.String()+"-tls") }
	dir := dirOf(n.site)
	if err := n.run.floe(ctx, "cert", "ca", "--dir", dir, "--cluster", name); err != nil {
		return err
	}
	if err := n.run.floe(ctx, "cert", "node", "--dir", dir, "--id", name, "--host", "127.0.0.1,"+nearIP+","+farIP); err != nil {
		return err
	}
	files, key := certificateFiles(dir, name), filepath.Join(dir, gossipKeyFile)
	n.tlsFlags = []string{"--tls-ca", files.CA, "--tls-cert", files.Cert, "--tls-key", files.Key}
	n.flags = append(n.flags, "--gossip-key-file", key, "--clusters-ca", certificateFiles(dirOf(n.site.other()), "").CA)
	return os.WriteFile(key, newGossipKey(), 0o600)
}

func (r *lineRun) floe(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, r.floePath, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("floe %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// listens returns nil if the address accepts TCP connections.
func listens(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}
