package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"floe/scripts/peers"
	"floe/transport/http/api"
)

const natsSuite, natsPeer = "nats", "nats-server"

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
	clients []*nats.Conn
}

// withNATS starts a cluster with default settings, calls measure, and stops the cluster. On floe it first creates a
// topic for each subject.
func (b *bench) withNATS(ctx context.Context, kind system, nodes int, subjects []string,
	measure func(*natsFleet) (sample, error)) (s sample, err error) {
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
	configs, err := localNodes(f.dir, nodes, natsSuite)
	if err != nil {
		return nil, err
	}
	if kind.name == natsPeer {
		err = f.startPeer(ctx, configs)
	} else {
		err = f.startFloe(ctx, b.floePath, configs, subjects)
	}
	if err != nil {
		return nil, err
	}
	return measure(f)
}

func (f *natsFleet) startPeer(ctx context.Context, nodes []nodeConfig) error {
	binary, err := peers.NATSServerProgram()
	if err != nil {
		return err
	}
	for i, n := range nodes {
		host, port, _ := strings.Cut(n.nats, ":")
		command := []string{binary, "--addr", host, "--port", port}
		if len(nodes) > 1 {
			command = append(command, "--cluster_name", "bench", "--cluster", "nats://"+n.peer)
		}
		if i > 0 {
			command = append(command, "--routes", "nats://"+nodes[0].peer)
		}
		if err := f.start(ctx, n, command); err != nil {
			return err
		}
	}
	return nil
}

// startFloe starts the nodes one at a time, so that the first becomes the leader, and then creates the topics.
func (f *natsFleet) startFloe(ctx context.Context, binary string, nodes []nodeConfig, topics []string) error {
	for i, n := range nodes {
		command := n.floeCommand(binary, "--log-level", "warn")
		if i > 0 {
			command = append(command, "--join", nodes[0].peer)
		}
		if err := f.start(ctx, n, command); err != nil {
			return err
		}
		if err := await(ctx, f.servers[i].child, readyz, n.http); err != nil {
			return err
		}
	}
	return f.create(ctx, topics)
}

// start starts a server and waits until it accepts NATS clients.
func (f *natsFleet) start(ctx context.Context, n nodeConfig, command []string) error {
	s, err := startServer(n, command)
	if err != nil {
		return err
	}
	f.servers = append(f.servers, s)
	return await(ctx, s.child, func(_ context.Context, address string) error {
		conn, err := nats.Connect(address)
		if err == nil {
			conn.Close()
		}
		return err
	}, n.nats)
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
	conn, err := nats.Connect(f.servers[node].nats, nats.Timeout(waitTimeout))
	if err == nil {
		f.clients = append(f.clients, conn)
	}
	return conn, err
}
