package server

import (
	"crypto/tls"
	"strings"
	"time"

	"floe/transport/certs"
	"floe/transport/ice"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// IceConfig configures the IceStorm service.
type IceConfig struct {
	IcePublished   string
	IceAllow       string
	IceInstance    string
	IceHeartbeat   time.Duration
	IceReadTimeout time.Duration
	IceLocator     string
	IceAdapterID   string
	IceTLS         certs.Files
}

func (o *options) checkAdapter() error {
	if o.IceAdapterID != "" && o.IceLocator == "" {
		return usagef("--ice-adapter-id needs --ice-locator, which says where the registry is")
	}
	if text := o.IceLocator; text != "" {
		if _, err := proto.ParseProxy(text); err != nil {
			return usagef("--ice-locator: %v", err)
		}
	}
	return nil
}

// makeIce makes the Ice face.
func (n *Node) makeIce() error {
	o := n.options
	adapter, err := adapterOf(o)
	if err != nil {
		return err
	}
	n.face, err = ice.New(ice.Config{
		Node: n.cluster.ID(), Group: n.audited(), Hub: ice.FromHub(n.hub), Endpoints: n.sockets.published["ice"],
		Caller: n.sender, Dedupe: client.NewDedupe(0), Adapter: adapter,
		Access: o.access,
		Leader: n.cluster.Reign,
		Live:   n.cluster.Alive,
		Server: server.Config{MessageSizeMax: o.MessageSizeMax, Heartbeat: o.IceHeartbeat, FrameTimeout: o.IceReadTimeout},
		Log:    n.log.Named("ice"),
	})
	return err
}

func locatorProxy(o *options) (proto.Proxy, error) {
	if o.IceLocator == "" {
		return proto.Proxy{}, nil
	}
	return proto.ParseProxy(o.IceLocator)
}

func adapterOf(o *options) (ice.Adapter, error) {
	locator, err := locatorProxy(o)
	if o.IceAdapterID == "" || err != nil {
		return ice.Adapter{}, err
	}
	id, group, _ := strings.Cut(o.IceAdapterID, "/")
	return ice.Adapter{ID: id, ReplicaGroup: group, Locator: locator}, nil
}

// iceClientTLS is how subscribers over ssl are spoken to; nil: not at all.
func (n *Node) iceClientTLS() func() *tls.Config {
	if n.iceTLS == nil || n.options.iceTLSFiles().CA == "" {
		return nil
	}
	return n.iceTLS.IceClient
}

// iceServerTLS is how Ice over ssl is spoken to programs, nil without a
// certificate. They are asked for theirs where a rule of --ice-allow looks at it.
func (n *Node) iceServerTLS() *tls.Config {
	if n.iceTLS == nil || n.options.iceTLSFiles().Cert == "" {
		return nil
	}
	return n.iceTLS.IceServer(n.options.access.Certificates())
}
