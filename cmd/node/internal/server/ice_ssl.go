package server

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/hashicorp/go-hclog"

	"floe/transport/certs"
	"floe/transport/ice/client"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/discovery"
	"floe/transport/ice/proto"
	"floe/transport/wire"
)

// iceFiles returns a communicator's certificate files. The --ice-tls flags take precedence over its IceSSL properties,
// and those over the node's own files.
func (o *options) iceFiles(c iceconfig.Communicator) certs.Files {
	var files certs.Files
	ssl := cmp.Or(c.SSL, &certs.IceSSL{})
	for _, from := range []certs.Files{o.TLS, ssl.Files, o.IceTLS} {
		if from.Cert != "" {
			files.Cert, files.Key = from.Cert, from.Key
		}
	}
	files.CA = cmp.Or(o.IceTLS.CA, ssl.Files.CA)
	if !ssl.PlatformCAs {
		files.CA = cmp.Or(files.CA, o.TLS.CA)
	}
	if files != (certs.Files{}) {
		files.Clusters = o.TLS.Clusters
	}
	return files
}

// checkIceSSL checks that a communicator can serve its adapters' TLS endpoints.
func (o *options) checkIceSSL(c iceconfig.Communicator, adapters ...iceconfig.Adapter) error {
	files := o.iceFiles(c)
	for _, a := range adapters {
		for _, e := range a.Endpoints {
			switch {
			case !e.Secure():
			case files.Cert == "":
				return usagef("%s.Endpoints uses TLS: set IceSSL.CertFile, or --ice-tls-cert and --ice-tls-key", a.Name)
			case c.SSL != nil && c.SSL.VerifyPeer == 2 && files.CA == "" && !c.SSL.PlatformCAs:
				return usagef("IceSSL.VerifyPeer is 2, but no CA verifies the clients of %s: set IceSSL.CAs or --ice-tls-ca", a.Name)
			case firstExternal([]string{o.addressOf(e)}) != "" && o.admitsNobody(c, IceListener(e.Type)):
				return usagef("%s.Endpoints can be reached from other machines, but no CA verifies its clients: %s",
					a.Name, caOrList(IceListener(e.Type)))
			}
		}
	}
	return nil
}

// requiresCertificate reports whether clients on other hosts need a certificate at a communicator's TLS listener.
// IceSSL properties decide that as in Ice. Without them, only the listener's own list admits anonymous clients.
func (o *options) requiresCertificate(c iceconfig.Communicator, listener string) bool {
	if c.SSL != nil {
		return c.SSL.VerifyPeer == 2
	}
	return len(o.AllowFromFor[listener]) == 0
}

// admitsNobody reports whether floe's flags require certificates at a TLS listener, but give no CA to verify them.
func (o *options) admitsNobody(c iceconfig.Communicator, listener string) bool {
	return c.SSL == nil && o.requiresCertificate(c, listener) && o.iceFiles(c).CA == ""
}

func caOrList(listener string) string { return "give --ice-tls-ca, or " + admitAnonymous(listener) }

func admitAnonymous(listener string) string {
	return "admit clients without a certificate with --allow-from " + listener + "=CIDR"
}

// communicator provides the TLS settings of a service or of the admin object. With IceSSL properties it verifies peers
// as Ice does, and otherwise according to floe's flags.
type communicator struct {
	iceconfig.Communicator
	options *options
	source  *certs.Source // nil without certificates
}

func (o *options) openCommunicator(settings iceconfig.Communicator, log hclog.Logger) (c communicator, err error) {
	c = communicator{Communicator: settings, options: o}
	switch files := o.iceFiles(settings); {
	case c.SSL != nil:
		ssl := *c.SSL
		ssl.Files = files
		source, err := certs.OpenIceSSL(ssl, log)
		if err != nil {
			return c, fmt.Errorf("IceSSL.CertFile, IceSSL.KeyFile, IceSSL.Password or IceSSL.CAs: %w", err)
		}
		c.source = source.Source
	case files != certs.Files{}:
		if c.source, err = certs.OpenIce(files, log); err != nil {
			return c, fmt.Errorf("certificates of Ice, --ice-tls-cert, --ice-tls-key, --ice-tls-ca: %w", err)
		}
	}
	return c, nil
}

// CheckIceCertificates reads the certificate files that Ice would use.
func (c Config) CheckIceCertificates() error {
	o := &options{Config: c}
	_, err := o.openCommunicator(c.IceService.Communicator, nil)
	if err == nil && c.IceAdmin != nil {
		_, err = o.openCommunicator(c.IceAdmin.Communicator, nil)
	}
	return err
}

// NewIceClient returns a client with the Ice settings of a node that does not exist yet.
func (c Config) NewIceClient(locator proto.Proxy) (*client.Client, error) {
	comm, err := (&options{Config: c}).openCommunicator(c.IceService.Communicator, nil)
	if err != nil {
		return nil, err
	}
	return comm.newClient(client.Config{Locator: locator}), nil
}

func (n *Node) communicator() communicator {
	return communicator{n.options.IceService.Communicator, n.options, n.iceTLS}
}

func (c communicator) iceSSL() *certs.IceSSLSource { return &certs.IceSSLSource{Source: c.source} }

// incoming implements adapterTLS.
func (c communicator) incoming(listener string, adapters ...string) *tls.Config {
	switch ask := c.options.access.Certificates(); {
	case c.source == nil:
		return nil
	case c.SSL != nil:
		return c.iceSSL().Incoming(ask, adapters...)
	case c.options.requiresCertificate(c.Communicator, listener):
		return c.source.IceServerForNamed(ask, "issue one with floe cert client, or "+admitAnonymous(listener))
	default:
		return c.source.IceServer(ask)
	}
}

// newClient returns an Ice client with the communicator's TLS and endpoint selection settings.
func (c communicator) newClient(config client.Config) *client.Client {
	config.Selection, config.LacksPlugin = c.Selection, c.LacksPlugin
	if c.Discovery != nil && config.Discovery == nil {
		config.Discovery = discovery.New(*c.Discovery)
	}
	if c.SSL != nil {
		config.TLSFor = c.iceSSL().Outgoing
	} else if c.options.iceFiles(c.Communicator).CA != "" {
		config.TLS = c.source.IceClient
	}
	return client.New(config)
}

// peerIceSSL reports whether IceSSL protects the peer port.
func (o *options) peerIceSSL() bool {
	return o.IcePeerAdapter != "" && o.IceService.SSL != nil && !o.encrypted("peer")
}

// protected reports whether --peer or --http uses TLS and verifies its clients.
func (o *options) protected(name string) bool {
	return o.encrypted(name) || name == "peer" && o.peerIceSSL() && o.IceService.SSL.VerifyPeer == 2
}

// peerOptions protects the peer port as IceSSL would protect an adapter.
func (c communicator) peerOptions(adapter string) wire.Options {
	source, ask := c.iceSSL(), c.options.access.Certificates()
	return wire.Options{
		WrapAccepted: func(conn net.Conn) net.Conn { return source.PeerAccepted(conn, ask, adapter) },
		WrapDialled:  source.PeerDialled,
	}
}
