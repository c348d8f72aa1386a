package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"floe/scripts/peers"
	"floe/transport/http/api"
)

const natsPeer = "nats-server"

func (b *bench) prepareNATS(ctx context.Context) (err error) {
	b.sides = [2]system{{name: "floe"}, {name: natsPeer}}
	version, err := peers.NATSServerVersion()
	if err != nil {
		return err
	}
	b.peer = fmt.Sprintf("%s %s, nats.go %s", natsPeer, version, nats.Version)
	b.floePath, err = b.floeBinary(ctx)
	return err
}

// natsFleet is a cluster of floe or nats-server, and the clients connected to it.
type natsFleet struct {
	fleet
	addresses []string
	clients   []*nats.Conn
}

// withNATS starts a cluster with default settings, calls measure, and stops the cluster. On floe it first creates a
// topic for each subject.
func (b *bench) withNATS(ctx context.Context, kind system, nodes int, subjects []string, measure func(*natsFleet) (sample, error)) (s sample, err error) {
	f := &natsFleet{}
	if f.dir, err = os.MkdirTemp(b.temp, "data"); err != nil {
		return nil, err
	}
	defer func() {
		for _, c := range f.clients {
			c.Close()
		}
		err = errors.Join(err, f.close())
	}()
	if kind.name == natsPeer {
		err = f.startPeer(ctx, nodes)
	} else if err = f.startFloe(ctx, b.floePath, nodes); err == nil {
		err = f.create(ctx, subjects)
	}
	if err != nil {
		return nil, err
	}
	return measure(f)
}

func (f *natsFleet) startPeer(ctx context.Context, nodes int) error {
	program, err := peers.NATSServerProgram()
	if err != nil {
		return err
	}
	ports, err := freePorts(2 * nodes)
	if err != nil {
		return err
	}
	for p := range slices.Chunk(ports, 2) {
		args := []string{"--addr", "127.0.0.1", "--port", p[0][1:]}
		if nodes > 1 {
			args = append(args, "--cluster_name", "bench", "--cluster", "nats://127.0.0.1"+p[1])
		}
		if len(f.servers) > 0 {
			args = append(args, "--routes", "nats://127.0.0.1"+ports[1])
		}
		if _, err := f.start(ctx, p[0], program, args); err != nil {
			return err
		}
	}
	return nil
}

func (f *natsFleet) startFloe(ctx context.Context, program string, nodes int) error {
	ports, err := freePorts(4 * nodes)
	if err != nil {
		return err
	}
	for p := range slices.Chunk(ports, 4) {
		args := []string{"start", "--data", filepath.Join(f.dir, strconv.Itoa(len(f.servers))), "--log-level", "warn",
			"--nats", p[0], "--peer", p[1], "--http", p[2], "--ice", p[3], "--rmr", "off", "--rmr-topics", "off", "--rtg", "off"}
		if len(f.servers) > 0 {
			args = append(args, "--join", "127.0.0.1"+ports[1])
		}
		s, err := f.start(ctx, p[0], program, args)
		if err != nil {
			return err
		}
		s.http = "127.0.0.1" + p[2]
		if err := await(ctx, s.child, readyz, s.http); err != nil {
			return err
		}
	}
	return nil
}

// start runs a server and waits until it accepts NATS clients on the port.
func (f *natsFleet) start(ctx context.Context, port, program string, args []string) (*server, error) {
	c, err := startChild(program, args...)
	if err != nil {
		return nil, err
	}
	s, address := &server{child: c, pid: c.cmd.Process.Pid}, "127.0.0.1"+port
	f.servers, f.addresses = append(f.servers, s), append(f.addresses, address)
	return s, await(ctx, c, func(_ context.Context, address string) error {
		conn, err := nats.Connect(address)
		if err == nil {
			conn.Close()
		}
		return err
	}, address)
}

// create creates the topics through the last node. The first node is the leader, so both have them when it returns.
func (f *natsFleet) create(ctx context.Context, topics []string) error {
	client := f.servers[len(f.servers)-1].api()
	defer client.Close()
	for part := range slices.Chunk(topics, 10_000) {
		if _, err := client.Apply(ctx, api.Apply{Script: "create " + strings.Join(part, " ")}); err != nil {
			return err
		}
	}
	return nil
}

// connect returns a client of one node. withNATS closes it.
func (f *natsFleet) connect(node int) (*nats.Conn, error) {
	conn, err := nats.Connect(f.addresses[node], nats.Timeout(waitTimeout))
	if err == nil {
		f.clients = append(f.clients, conn)
	}
	return conn, err
}
