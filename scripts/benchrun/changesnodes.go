package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	etcdSide = "etcd"
	// etcdProgram is the path at which "scripts/install-deps etcd" installs etcd.
	etcdProgram = "out/etcd/usr/bin/etcd"
)

// prepareChanges installs etcd, and builds floe, bareraft and the changeload client.
func (b *bench) prepareChanges(ctx context.Context) (err error) {
	b.sides = [2]system{{name: "floe"}, {name: etcdSide}}
	b.floePath, err = b.floeBinary(ctx)
	err = errors.Join(err,
		b.runTool(ctx, "scripts/install-deps", "etcd"),
		b.runTool(ctx, "go", "build", "-o", b.temp, "./scripts/benchrun/bareraft"),
		b.runTool(ctx, "go", "build", "-C", "scripts/benchrun/changeload", "-o", b.temp, "."))
	if err != nil {
		return err
	}
	version, err := exec.CommandContext(ctx, etcdProgram, "--version").Output()
	b.peer = "etcd " + firstWord(strings.TrimPrefix(string(version), "etcd Version:"))
	return err
}

// trioNode places one of three servers.
type trioNode struct {
	name, dir      string
	api, peer, ice string   // its addresses
	peers          []string // of all three
}

// trioCommand returns a server's command line, and the check that it serves at its API address.
type trioCommand func(trioNode) (args []string, serves func(context.Context, string) error)

func (b *bench) floeCommand(n trioNode) ([]string, func(context.Context, string) error) {
	return []string{b.floePath, "start", "--id", n.name, "--data", n.dir, "--http", n.api, "--peer", n.peer, "--ice", n.ice,
		"--rmr", "off", "--rmr-topics", "off", "--rtg", "off", "--join", strings.Join(n.peers, ","), "--bootstrap-expect", "3"}, readyz
}

func etcdCommand(n trioNode) ([]string, func(context.Context, string) error) {
	var members []string
	for i, peer := range n.peers {
		members = append(members, fmt.Sprintf("n%d=http://%s", i+1, peer))
	}
	return []string{etcdProgram, "--name", n.name, "--data-dir", n.dir, "--initial-cluster", strings.Join(members, ","),
		"--listen-client-urls", "http://" + n.api, "--advertise-client-urls", "http://" + n.api,
		"--listen-peer-urls", "http://" + n.peer, "--initial-advertise-peer-urls", "http://" + n.peer}, acceptsTCP
}

func (b *bench) bareRaftCommand(noSync bool) trioCommand {
	return func(n trioNode) ([]string, func(context.Context, string) error) {
		args := []string{filepath.Join(b.temp, "bareraft"), fmt.Sprint("--no-sync=", noSync), n.dir, n.api, n.peer}
		return append(args, n.peers...), acceptsTCP
	}
}

func acceptsTCP(ctx context.Context, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// launchTrio starts a new cluster of three servers. They log to files: reading their pipes would take processor time
// from them.
func (b *bench) launchTrio(ctx context.Context, command trioCommand) (*fleet, error) {
	addresses, err := freePorts(9)
	if err != nil {
		return nil, err
	}
	for i, port := range addresses {
		addresses[i] = "127.0.0.1" + port
	}
	f := &fleet{}
	if f.dir, err = os.MkdirTemp(b.temp, "data"); err != nil {
		return nil, err
	}
	var args []string
	var serves func(context.Context, string) error
	for i := range 3 {
		name := fmt.Sprint("n", i+1)
		n := trioNode{name: name, dir: filepath.Join(f.dir, name), peer: addresses[i], api: addresses[3+i], ice: addresses[6+i], peers: addresses[:3]}
		args, serves = command(n)
		c, err := startChild("sh", append([]string{"-c", `exec "$@" 2>"$0"`, n.dir + ".log"}, args...)...)
		if err != nil {
			return nil, errors.Join(err, f.discard())
		}
		c.name = name
		f.servers = append(f.servers, &server{child: c, pid: c.cmd.Process.Pid, http: n.api})
	}
	for _, s := range f.servers {
		if err := await(ctx, s.child, serves, s.http); err != nil {
			return nil, errors.Join(err, f.discard())
		}
	}
	return f, nil
}

// discard kills the servers of launchTrio and removes their data. A graceful stop would wait for leadership transfers.
func (f *fleet) discard() error {
	var errs []error
	for _, s := range f.servers {
		if s.exited() {
			fmt.Fprint(&s.tail, readText(filepath.Join(f.dir, s.name+".log")))
			errs = append(errs, s.errorWithOutput("exited during the run"))
		}
		errs = append(errs, s.killGroup(), s.stop())
	}
	return errors.Join(append(errs, os.RemoveAll(f.dir))...)
}
