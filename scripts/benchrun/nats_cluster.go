package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"floe/scripts/peers"
)

const natsSuite, natsPeer = "nats", "nats-server"

func (b *bench) prepareNATS(context.Context) error {
	b.sides = [2]system{{name: "floe"}, {name: natsPeer}}
	version, err := peers.NATSServerVersion()
	if err != nil {
		return err
	}
	b.peer = fmt.Sprintf("%s %s, nats.go %s", natsPeer, version, nats.Version)
	_, err = peers.NATSServerProgram() // builds it
	return err
}

// natsCluster describes the servers of a row. Both sides get the same conditions, and default settings otherwise.
type natsCluster struct {
	nodes int
	far   bool // the delay line is between the nodes
	tls   bool // all connections use TLS, and both ends present certificates
	grant bool // clients log in, and may use only allSubjects
	// jetStream gives nats-server a file store that syncs before each acknowledgement.
	jetStream bool
	// defaultSync leaves that store its default instead, which syncs in the background.
	defaultSync bool
	// webSocket makes the clients use WebSocket, without TLS or compression.
	webSocket bool
}

// natsFleet is a cluster of floe or nats-server, and the clients connected to it.
type natsFleet struct {
	fleet
	natsCluster
	clients  []*nats.Conn
	password string // empty if clients do not log in
}

// with starts the cluster, calls measure, and stops the cluster. On floe it first creates a topic for each subject.
func (c natsCluster) with(ctx context.Context, b *bench, kind system, subjects []string,
	measure func(*natsFleet) (sample, error)) (s sample, err error) {
	run := func() (err error) {
		f := &natsFleet{natsCluster: c}
		if f.dir, err = os.MkdirTemp(b.temp, "data"); err != nil {
			return err
		}
		defer func() {
			for _, c := range f.clients {
				c.Close()
			}
			err = errors.Join(err, f.discard())
		}()
		configs, err := f.configure()
		if err != nil {
			return err
		}
		if kind.name == natsPeer {
			err = f.startPeer(ctx, configs)
		} else {
			err = f.startFloe(ctx, b.floePath, configs, subjects)
			if err == nil && c.grant {
				err = f.grantAccess(ctx, b)
			}
		}
		if err == nil {
			s, err = measure(f)
		}
		return err
	}
	if c.far {
		err = delayLine{roundTrip: farRoundTrip}.with(ctx, run)
	} else {
		err = run()
	}
	return s, err
}

// configure chooses the nodes' addresses and creates their certificates.
func (f *natsFleet) configure() ([]nodeConfig, error) {
	nodes, err := localNodes(f.dir, f.nodes, natsSuite)
	if err != nil {
		return nil, err
	}
	if f.far {
		for i, n := range nodes {
			nodes[i].peer = strings.Replace(n.peer, n.ip, nearIP, 1)
		}
	}
	if f.webSocket {
		addresses, err := freeAddresses(len(nodes))
		if err != nil {
			return nil, err
		}
		for i, address := range addresses {
			nodes[i].natsWS = address
		}
	}
	if f.tls {
		err = makeCertificates(f.dir, nodes)
	}
	return nodes, err
}

// advertised returns the address at which the other nodes reach n.
func advertised(n nodeConfig) string { return strings.Replace(n.peer, nearIP, farIP, 1) }

func (f *natsFleet) startPeer(ctx context.Context, nodes []nodeConfig) error {
	binary, err := peers.NATSServerProgram()
	if err != nil {
		return err
	}
	for i, n := range nodes {
		var tls, routes string
		if f.tls {
			files := certificateFiles(f.dir, n.id)
			tls = fmt.Sprintf("tls {ca_file: %q, cert_file: %q, key_file: %q, verify: true}", files.CA, files.Cert, files.Key)
		}
		if i > 0 {
			routes = fmt.Sprintf("routes: [%q]", "nats://"+advertised(nodes[0]))
		} else if f.jetStream && len(nodes) > 1 { // each server of a JetStream cluster needs a route
			routes = fmt.Sprintf("routes: [%q]", "nats://"+advertised(nodes[1]))
		}
		config := fmt.Sprintf("listen: %q\n%s\n", n.nats, tls)
		if f.webSocket {
			// nats-server sends a backlog as one frame, and nats.go disconnects at a frame of over 8 times max_payload.
			config += fmt.Sprintf("websocket {listen: %q, no_tls: true}\nmax_payload: 8MB\n", n.natsWS)
		}
		if f.grant {
			config += peerGrant
			f.password = peerPassword
		}
		if f.jetStream {
			syncing := ", sync_interval: always"
			if f.defaultSync {
				syncing = ""
			}
			config += fmt.Sprintf("server_name: %s\njetstream {store_dir: %q%s}\n", n.id, n.dir, syncing)
		}
		if len(nodes) > 1 {
			config += fmt.Sprintf("cluster {\nname: bench\nlisten: %q\nadvertise: %q\n%s\n%s\n}\n", n.peer,
				advertised(n), routes, tls)
		}
		if err := os.WriteFile(n.dir+".conf", []byte(config), 0o666); err != nil {
			return err
		}
		if err := f.start(ctx, n, []string{binary, "--config", n.dir + ".conf"}); err != nil {
			return err
		}
	}
	return nil
}

// startFloe starts the nodes one at a time, so that the first becomes the leader, and then creates the topics through
// the last. It uses floe's commands, because an HTTP client would dial outside the delay line's namespace.
func (f *natsFleet) startFloe(ctx context.Context, binary string, nodes []nodeConfig, topics []string) error {
	// command runs a floe command at the latest node. It retries, because that node may still be starting.
	command := func(input string, args ...string) (out []byte, err error) {
		s := f.servers[len(f.servers)-1]
		err = await(ctx, s.child, func(ctx context.Context, address string) error {
			cmd := exec.CommandContext(ctx, binary, slices.Concat(args, []string{"--addr", address}, f.tlsFlags(clientName))...)
			var stderr strings.Builder
			cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
			if out, err = cmd.Output(); err != nil {
				return fmt.Errorf("floe %s: %w: %s", args[0], err, &stderr)
			}
			return nil
		}, s.http)
		return out, err
	}
	for i, n := range nodes {
		flags := append(f.tlsFlags(n.id), "--log-level", "warn")
		if f.tls {
			flags = append(flags, "--gossip-key-file", filepath.Join(f.dir, gossipKeyFile))
		}
		if f.far {
			flags = append(flags, "--advertise", farIP, "--insecure=peer")
		}
		if i > 0 {
			flags = append(flags, "--join", advertised(nodes[0]))
		}
		if i > 0 && f.tls {
			token, err := command("", "token", "join")
			if err != nil {
				return err
			}
			flags = append(flags, "--join-token", strings.TrimSpace(string(token)))
		}
		if err := f.start(ctx, n, n.floeCommand(binary, flags...)); err != nil {
			return err
		}
	}
	for part := range slices.Chunk(topics, 10_000) {
		if _, err := command("create "+strings.Join(part, " ")+"\n", "apply", "-"); err != nil {
			return err
		}
	}
	return nil
}

// tlsFlags returns the flags with which floe presents the holder's certificate, if the cluster has TLS.
func (f *natsFleet) tlsFlags(holder string) []string {
	if !f.tls {
		return nil
	}
	files := certificateFiles(f.dir, holder)
	return []string{"--tls-ca", files.CA, "--tls-cert", files.Cert, "--tls-key", files.Key}
}

// start starts a server and waits until it accepts NATS clients.
func (f *natsFleet) start(ctx context.Context, n nodeConfig, command []string) error {
	s, err := startServer(n, command)
	if err != nil {
		return err
	}
	f.servers = append(f.servers, s)
	return await(ctx, s.child, func(_ context.Context, address string) error {
		conn, err := f.dial(address)
		if err == nil {
			conn.Close()
		}
		return err
	}, n.natsURL())
}

// natsURL returns where the row's clients connect.
func (n nodeConfig) natsURL() string {
	if n.natsWS != "" {
		return "ws://" + n.natsWS
	}
	return n.nats
}

// connect returns a client of one node, which is closed with the cluster.
func (f *natsFleet) connect(node int) (*nats.Conn, error) {
	conn, err := f.dial(f.servers[node].natsURL())
	if err == nil {
		f.clients = append(f.clients, conn)
	}
	return conn, err
}

func (f *natsFleet) dial(address string) (*nats.Conn, error) {
	options := []nats.Option{nats.Timeout(waitTimeout)}
	if f.tls {
		files := certificateFiles(f.dir, clientName)
		options = append(options, nats.RootCAs(files.CA), nats.ClientCert(files.Cert, files.Key))
	}
	if f.password != "" {
		options = append(options, nats.UserInfo(natsUser, f.password))
	}
	if f.far {
		options = append(options, nats.NoReconnect()) // it would dial outside the namespace
	}
	return nats.Connect(address, options...)
}
