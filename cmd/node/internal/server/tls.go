package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"floe/cluster/logstore"
	"floe/cmd/node/internal/server/credentials"
	"floe/transport/certs"
	"floe/transport/federation"
	"floe/transport/http/api"
	"floe/transport/resolve"
	"floe/transport/wire"
)

// checkTLS checks that the TLS flags are given in valid combinations.
func (o *options) checkTLS() error {
	for kind, files := range map[string]certs.Files{"tls": o.TLS, "ice-tls": o.IceTLS} {
		if (files.Cert == "") != (files.Key == "") {
			return usagef("--%s-cert and --%s-key go together", kind, kind)
		}
	}
	if (o.TLS.Cert == "") != (o.TLS.CA == "") {
		return usagef("--tls-cert needs --tls-ca, and vice versa; use --ice-tls-ca for CAs that only verify ssl clients and subscribers")
	}
	if o.TLS.Clusters != "" && o.TLS.Cert == "" {
		return usagef("--clusters-ca needs --tls-cert, --tls-key and --tls-ca")
	}
	files := o.iceTLSFiles()
	if o.access.Certificates() && (files.Cert == "" || files.CA == "") {
		return usagef("--ice-allow has certificate rules, which need Ice over ssl: give --ice-ssl, --ice-tls-cert, --ice-tls-key and --ice-tls-ca, or node certificates")
	}
	if len(o.at["ice-ssl"])+len(o.at["ice-wss"]) > 0 && files.Cert == "" {
		return usagef("--ice-ssl and --ice-wss need --ice-tls-cert and --ice-tls-key, or those of the node: --tls-cert, --tls-key and --tls-ca")
	}
	for _, name := range []string{"ice-ssl", "ice-wss"} {
		if at := firstExternal(o.at[name]); at != "" && o.admitsNobody(o.IceService.Communicator, name) {
			return usagef("--%s %s can be reached from other machines, but no CA verifies its clients: %s", name, at, caOrList(name))
		}
	}
	return nil
}

// iceTLSFiles returns the certificate files of the IceStorm service.
func (o *options) iceTLSFiles() certs.Files { return o.iceFiles(o.IceService.Communicator) }

// encrypted reports whether a listener uses the node's certificate: it does if there is one, unless --insecure names
// the listener.
func (o *options) encrypted(listener string) bool {
	return o.TLS.Cert != "" && !slices.Contains(o.Insecure, insecureName(listener))
}

// insecureName returns the name by which --insecure refers to a listener. One name covers both listeners for NATS.
func insecureName(listener string) string {
	if isNATS(listener) {
		return "nats"
	}
	return listener
}

// openTLS reads the certificate files, if any are configured.
func (n *Node) openTLS() error {
	o := n.options
	if o.TLS.Cert == "" {
		return n.openIceTLS()
	}
	files := o.TLS
	var err error
	if n.tls, err = certs.Open(files, n.log.Named("tls")); err != nil {
		return fmt.Errorf("--tls-cert, --tls-key, --tls-ca: %w", err)
	}
	if o.encrypted("peer") && o.GossipKey == nil {
		return usagef("TLS requires a gossip encryption key, the same on all nodes: --gossip-key-file FILE, with 32 random bytes in base64")
	}
	if id := n.tls.Name().Node; o.ID != "" && o.ID != id {
		return usagef("--id is %s, and %s is for node %s", o.ID, files.Cert, id)
	}
	if err := n.checkCertifiedID(); err != nil {
		return err
	}
	return n.openIceTLS()
}

// checkCertifiedID refuses a certificate for another node than the one whose data this is, as when a node with a
// generated id gets its first certificate.
func (n *Node) checkCertifiedID() error {
	stored, err := logstore.ReadIdentity(n.options.DataDir)
	if err != nil || stored.State == logstore.New || stored.NodeID == n.nodeID() {
		return nil // the cluster reports a damaged directory
	}
	return fmt.Errorf("%s is for node %s, but the data directory %s belongs to node %s; issue a certificate with `floe cert node --id %[4]s`",
		n.options.TLS.Cert, n.nodeID(), n.options.DataDir, stored.NodeID)
}

// openIceTLS reads the certificate files of Ice, which may be the node's.
func (n *Node) openIceTLS() error {
	c, err := n.options.openCommunicator(n.options.IceService.Communicator, n.log.Named("tls").Named("ice"))
	n.iceTLS = c.source
	if n.tls == nil || err != nil {
		return err
	}
	n.iceTLS.SetCluster(n.tls.Name().Cluster)
	if c.SSL == nil || c.SSL.Files.CA == "" { // IceSSL.CAs means Ice's own rules
		n.iceTLS.Follow(n.tls, n.options.IceTLS.CA == "")
	}
	return nil
}

// RevocationFile is in the data directory while the node knows that its certificate is revoked.
const RevocationFile = "revoked-certificate"

// peerCertificate returns the certificate that the node's peers see, or nil.
func (n *Node) peerCertificate() *certs.Source {
	if n.options.peerIceSSL() {
		return n.iceTLS
	}
	return n.tls
}

// watchRevocations makes the node refuse revoked peers, and send its clients away if it is revoked itself.
func (n *Node) watchRevocations() {
	own := n.peerCertificate()
	if own == nil {
		return
	}
	n.standing.certificate = own
	own.UseState(n.cluster.View)
	own.UsePort(n.port)
	own.WatchRevocation(filepath.Join(n.options.DataDir, RevocationFile), n.standing.changed.Fire)
}

// makeKeeper connects the certificates to the replicated state.
func (n *Node) makeKeeper() error {
	own := n.peerCertificate()
	n.keeper = &credentials.Keeper{Cluster: n.cluster, Node: n.tls, Ice: n.iceTLS, Own: own, Withhold: n.hub.Withhold,
		Presence: n.presence, Dial: new(resolve.Dialer).DialContext, Log: n.log.Named("access")}
	n.keeper.Serve()
	return nil
}

// principalsAPI implements http.Principals.
type principalsAPI struct {
	*credentials.Keeper
	federation *federation.Federation
}

func (p principalsAPI) Clusters(ctx context.Context) map[string]string {
	return p.federation.CertificateNames(ctx)
}

// nodeID returns the id from the node's certificate or else from --id. It may be empty.
func (n *Node) nodeID() string {
	if n.tls != nil {
		return n.tls.Name().Node
	}
	return n.options.ID
}

// peerTLS returns the TLS settings for connections between nodes.
func (n *Node) peerTLS() wire.Options {
	if n.options.peerIceSSL() {
		return n.communicator().peerOptions(n.options.IcePeerAdapter)
	}
	if n.tls == nil || !n.options.encrypted("peer") {
		return wire.Options{}
	}
	return wire.Options{WrapDialled: n.tls.Dialled, WrapAccepted: n.tls.Accepted, Abroad: federation.Asks, Vouch: n.tls.Vouch}
}

// httpTLS returns the TLS settings of the HTTP listener, or nil for plaintext.
func (n *Node) httpTLS() *tls.Config {
	if n.tls == nil || !n.options.encrypted("http") {
		return nil
	}
	config := n.tls.Server()
	forClient := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := forClient(hello)
		if err == nil && slices.Contains(hello.SupportedProtos, "http/1.1") {
			c.NextProtos = []string{"http/1.1"} // also tells a node that this is not a peer port
		}
		return c, err
	}
	return config
}

// runTLS reloads the certificate files when they change, and on SIGHUP, and ends what lapsed certificates made.
func (n *Node) runTLS(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	for _, source := range []*certs.Source{n.tls, n.iceTLS} {
		if source == nil {
			continue
		}
		again := make(chan os.Signal, 1)
		signal.Notify(again, syscall.SIGHUP)
		all.Go(func() {
			defer signal.Stop(again)
			source.Run(ctx, again)
		})
	}
	return n.keeper.Run(ctx)
}

// tlsProblems describes any problems with the certificates.
func (n *Node) tlsProblems() []string {
	var out []string
	if err := n.peerCertificate().Revoked(); err != nil {
		out = append(out, err.Error())
	}
	for _, source := range []*certs.Source{n.tls, n.iceTLS} {
		if source == nil {
			continue
		}
		for _, p := range source.Problems(time.Now()) {
			if !slices.Contains(out, p) { // both sources may use the same files
				out = append(out, p)
			}
		}
	}
	return out
}

// certificate describes the node's certificate for the status, or returns nil if there is none.
func (n *Node) certificate() *api.Certificate {
	if n.tls == nil {
		return nil
	}
	cert, authority := n.tls.Ends()
	name := n.tls.Name()
	return &api.Certificate{Cluster: name.Cluster, Node: name.Node, Ends: cert.UTC(), AuthorityEnds: authority.UTC()}
}

// verifyNodeID checks that the id a peer claims matches its certificate, if it has one.
func verifyNodeID(s *wire.Stream, id string) error {
	if from, known := s.RemoteAddr().(interface{ NodeID() string }); known && from.NodeID() != id {
		return fmt.Errorf("node %s says that it is node %s", from.NodeID(), id)
	}
	return nil
}
