package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"syscall"
	"time"

	"floe/cmd/node/internal/metrics"
	"floe/transport/nats"
	"floe/transport/socket"
)

const (
	// announceTime limits how long unreachable nodes delay a start.
	announceTime = time.Second
	// reservedDescriptors is the most file descriptors that NATS clients must leave to the rest of the node.
	reservedDescriptors = 8192
)

func (n *Node) makeNATS() error {
	o := n.options
	config := nats.Config{
		Node: n.cluster.ID(), Cluster: n.cluster, Native: n.native, Standing: &n.standing, Denied: n.denials.of("nats"),
		MaxPayload: o.MessageSizeMax, SendTimeout: o.SendTimeout, Log: n.log.Named("nats"), Audit: n.audit,
		MaxConnections: n.natsLimit(), MaxPerAddress: o.NATS.MaxPerAddress, HideAddresses: o.NATS.Published == "off",
		RoomElsewhere: n.room.Elsewhere, Converter: n.converter, WebSocket: nats.WebSocketConfig{Origins: o.NATS.Origins},
	}
	if o.NATS.address() != "" {
		config.Published = firstOrNone(n.sockets.published[nats.Listener])
		config.WebSocket.HideAddresses = true // they are as unreachable as the address that the flag replaces
	}
	if o.encrypted(nats.Listener) {
		config.Certificates = n.tls
		config.TLS = n.natsTLS(tls.VerifyClientCertIfGiven)
		config.WebSocket.TLS = n.natsTLS(tls.NoClientCert)
	}
	n.nats = nats.New(config)
	return nil
}

// natsCiphers are the cipher suites of TLS 1.2 that have forward secrecy and authenticated encryption.
var natsCiphers = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
}

// natsTLS returns the TLS settings of a NATS listener. It also accepts TLS 1.2, because the TLS options of nats.java
// offer no other version.
func (n *Node) natsTLS(certificates tls.ClientAuthType) *tls.Config {
	forClient := n.tls.Server().GetConfigForClient
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config, err := forClient(hello)
		if err != nil {
			return nil, err
		}
		config.MinVersion = tls.VersionTLS12
		config.CipherSuites = natsCiphers
		config.ClientAuth = certificates
		return config, nil
	}}
}

func isNATS(listener string) bool {
	return listener == nats.Listener || listener == nats.WebSocketListener
}

func (o *options) encryptedNATS(listener string) bool {
	return isNATS(listener) && o.encrypted(listener)
}

// awaitSubscriptions fetches the NATS and HTTP subscriptions of the other nodes, so that the first events published here
// reach them. It also makes those nodes give up their streams from this node's previous process.
func (n *Node) awaitSubscriptions(ctx context.Context) {
	v := n.cluster.View()
	var nodes []string
	for _, m := range v.Members {
		if m.ID != n.cluster.ID() {
			nodes = append(nodes, m.ID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, announceTime)
	defer cancel()
	n.native.Announce(ctx, nodes)
}

// natsListeners returns the metrics of the NATS listeners that are on.
func (n *Node) natsListeners() (all []metrics.Listener) {
	add := func(name string, s socket.GateStats) {
		if len(n.options.at[name]) > 0 {
			all = append(all, metrics.Listener{Name: name, BadInput: s.BadInput, Refused: s.Refused, Connections: s.Open})
		}
	}
	add(nats.Listener, n.nats.Stats())
	add(nats.WebSocketListener, n.nats.WebSocketStats())
	return all
}

// NATSConfig holds the settings of the NATS listeners.
type NATSConfig struct {
	MaxConnections int
	MaxPerAddress  int
	// Published is HOST[:PORT], "off", or empty.
	Published string
	// Origins holds results of nats.ParseOrigin.
	Origins []string
}

// address returns the HOST[:PORT] that overrides the listener's advertised address, or "".
func (c NATSConfig) address() string {
	if c.Published == "off" {
		return ""
	}
	return c.Published
}

// natsConnections returns the connection limit of the NATS listener, given the limit on file descriptors. It leaves a
// quarter of these, and at most reservedDescriptors, to Raft, the spool and the other listeners.
func natsConnections(wanted int, descriptors uint64) int {
	return int(min(uint64(wanted), descriptors-min(descriptors/4, reservedDescriptors)))
}

// natsLimit returns the connection limit of the NATS listener, and logs if the file descriptors lower it.
func (n *Node) natsLimit() int {
	wanted := cmp.Or(n.options.NATS.MaxConnections, nats.DefaultMaxConnections)
	var files syscall.Rlimit // the Go runtime has raised the soft limit to the hard one
	isOff := len(n.options.at[nats.Listener])+len(n.options.at[nats.WebSocketListener]) == 0
	if isOff || syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return wanted
	}
	limit := natsConnections(wanted, files.Cur)
	if limit < wanted {
		n.log.Info("the limit on open files lowers --nats-max-connections", "connections", limit, "files", files.Cur)
	}
	return limit
}
