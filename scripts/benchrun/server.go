package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/transport/certs"
)

// nodeConfig holds the identity, data directory and listener addresses of one server. An address is HOST:PORT, "off",
// or empty for floe's default.
type nodeConfig struct {
	id, dir, ip                                        string
	peer, ice, http, nats, natsWS, rmr, rmrTopics, rtg string
}

// localNodes returns the configurations of nodes n1 to nN on free ports of 127.0.0.1, with their data below dir. The
// NATS and RMR listeners are enabled only for their own suites.
func localNodes(dir string, count int, suite string) ([]nodeConfig, error) {
	const portsPerNode = 5
	addresses, err := freeAddresses(portsPerNode * count)
	var nodes []nodeConfig
	for a := range slices.Chunk(addresses, portsPerNode) {
		id := fmt.Sprint("n", len(nodes)+1)
		n := nodeConfig{
			id: id, dir: filepath.Join(dir, id), ip: "127.0.0.1",
			peer: a[0], ice: a[1], http: a[2], rmr: "off", rmrTopics: "off", rtg: "off",
		}
		switch suite {
		case natsSuite:
			n.nats = a[3]
		case rmrSuite:
			n.rmr, n.rtg = a[3], a[4]
		}
		nodes = append(nodes, n)
	}
	return nodes, err
}

// floeCommand returns the command line that starts n with the given floe binary and additional flags.
func (n nodeConfig) floeCommand(binary string, flags ...string) []string {
	command := []string{binary, "start"}
	for _, flag := range [][]string{
		{"--id", n.id}, {"--data", n.dir}, {"--bind", n.ip}, {"--peer", n.peer}, {"--ice", n.ice}, {"--http", n.http},
		{"--nats", n.nats}, {"--nats-ws", n.natsWS}, {"--rmr", n.rmr}, {"--rmr-topics", n.rmrTopics}, {"--rtg", n.rtg},
	} {
		if flag[1] != "" {
			command = append(command, flag...)
		}
	}
	return append(command, flags...)
}

// bootstrapFlags returns the flags with which the nodes at the given peer addresses bootstrap a cluster together.
func bootstrapFlags(peers []string) []string {
	if len(peers) == 1 {
		return nil
	}
	return []string{"--join", strings.Join(peers, ","), "--bootstrap-expect", strconv.Itoa(len(peers))}
}

// server is a running process of floe or of a peer.
type server struct {
	*child
	nodeConfig
	manager string // proxy of the topic manager
	pid     int    // differs from the child's pid if the child is a wrapper script
	// The times from process start to the first Ice reply, and until the node accepts changes. Only floe sets them.
	timeToReply, timeToReady time.Duration
}

// startServer runs command as the server that n describes. It does not wait until the server is ready.
func startServer(n nodeConfig, command []string) (*server, error) {
	c, err := startChild(command[0], command[1:]...)
	if err != nil {
		return nil, err
	}
	c.name = cmp.Or(n.id, c.name)
	host, port, _ := strings.Cut(n.ice, ":")
	manager := fmt.Sprintf("IceStorm/TopicManager:tcp -h %s -p %s", host, port)
	return &server{child: c, nodeConfig: n, manager: manager, pid: c.cmd.Process.Pid}, nil
}

// system is one side of a comparison.
type system struct {
	name string
	// start starts a server with its data in dir, and waits until it is ready. Only the Ice suites set it.
	start func(ctx context.Context, dir string) (*server, error)
	// withSSL returns the same system with a certificate for Ice. It is set if start is.
	withSSL func(certs.Files) system
}

// freeAddresses returns n addresses on 127.0.0.1 whose ports are currently free for both TCP and UDP.
func freeAddresses(n int) ([]string, error) {
	var out []string
	for range 10 * n {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer tcp.Close()
		udp, err := net.ListenPacket("udp", tcp.Addr().String())
		if err != nil {
			continue
		}
		defer udp.Close()
		out = append(out, tcp.Addr().String())
		if len(out) == n {
			return out, nil
		}
	}
	return nil, fmt.Errorf("found fewer than %d ports on 127.0.0.1 that are free for TCP and UDP", n)
}

// fleet holds the servers of one run and the directory that contains their data.
type fleet struct {
	servers []*server
	dir     string
}

// launch starts n independent servers of the given system.
func (b *bench) launch(ctx context.Context, kind system, n int) (*fleet, error) {
	dir, err := os.MkdirTemp(b.temp, "data")
	if err != nil {
		return nil, err
	}
	f := &fleet{dir: dir}
	for i := range n {
		s, err := kind.start(ctx, filepath.Join(dir, strconv.Itoa(i)))
		if err != nil {
			return nil, errors.Join(err, f.close())
		}
		f.servers = append(f.servers, s)
	}
	return f, nil
}

// launchCluster starts a cluster of size servers at once, and waits until probe succeeds at each HTTP address. command
// returns a server's command line, given the peer addresses of all servers.
func (b *bench) launchCluster(ctx context.Context, size int, probe func(context.Context, string) error,
	command func(n nodeConfig, peers []string) []string) (*fleet, error) {
	dir, err := os.MkdirTemp(b.temp, "data")
	if err != nil {
		return nil, err
	}
	nodes, err := localNodes(dir, size, b.suite)
	if err != nil {
		return nil, err
	}
	var peers []string
	for _, n := range nodes {
		peers = append(peers, n.peer)
	}
	f := &fleet{dir: dir}
	for _, n := range nodes {
		s, err := startServer(n, command(n, peers))
		if err != nil {
			return nil, errors.Join(err, f.discard())
		}
		f.servers = append(f.servers, s)
	}
	for _, s := range f.servers {
		if err := await(ctx, s.child, probe, s.http); err != nil {
			return nil, errors.Join(err, f.discard())
		}
	}
	return f, nil
}

// discard kills the servers and removes their data. A graceful stop would wait for leadership transfers.
func (f *fleet) discard() error {
	var errs []error
	for _, s := range f.servers {
		if s.exited() {
			fmt.Fprint(&s.tail, readText(s.dir+".log"))
			errs = append(errs, s.errorWithOutput("exited during the run"))
		}
		errs = append(errs, s.killGroup(), s.stop())
	}
	return errors.Join(append(errs, os.RemoveAll(f.dir))...)
}

// close stops the servers gracefully and removes their data.
func (f *fleet) close() error {
	var errs []error
	for _, s := range f.servers {
		if s.exited() {
			errs = append(errs, s.errorWithOutput("exited during the run"))
		}
		errs = append(errs, s.stop())
	}
	return errors.Join(append(errs, os.RemoveAll(f.dir))...)
}

func (f *fleet) pids() []int {
	var out []int
	for _, s := range f.servers {
		out = append(out, s.pid)
	}
	return out
}

// cpu returns the total CPU time of the servers.
func (f *fleet) cpu() (time.Duration, error) { return cpuTime(f.pids()) }
