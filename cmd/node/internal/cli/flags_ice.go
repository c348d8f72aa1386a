package cli

import (
	"floe/cmd/node/internal/server"
	iceconfig "floe/transport/ice/config"
)

func iceSettings(c *server.Config) []setting {
	return []setting{
		{name: "ice", value: newListener("10000"), help: "listeners for Ice, tcp and udp; a list may be given"},
		{name: "ice-ssl", value: newListener("off"), help: "listener for Ice over ssl"},
		{name: "ice-ws", value: newListener("off"), help: "listener for Ice over WebSocket"},
		{name: "ice-wss", value: newListener("off"), help: "listener for Ice over WebSocket and ssl"},
		{name: "ice-published", to: &c.IcePublished, value: newText(""), help: "`HOST[:PORT]` or Ice endpoints to publish in proxies"},
		{name: "ice-allow", to: &c.IceAllow, value: newText(""), help: "access `RULES` for Ice: read, publish, subscribe or change=any, none, CIDR, cert or cert:NAME; ..."},
		{name: "ice-instance", to: &c.IceInstance, value: newText("IceStorm"), help: "category of the Ice identities (first start of a cluster)"},
		{name: "ice-heartbeat", to: &c.IceHeartbeat, value: newDuration(iceconfig.DefaultHeartbeat), help: "heartbeat period on quiet Ice connections; at most half of the clients' idle timeout"},
		{name: "ice-read-timeout", to: &c.IceReadTimeout, value: newDuration(iceconfig.DefaultReadTimeout), help: "how long an Ice client may stall in a message or handshake"},
		{name: "ice-locator", to: &c.IceLocator, value: newText(""), help: "`PROXY` of a locator that resolves indirect proxies"},
		{name: "ice-adapter-id", to: &c.IceAdapterID, value: newText(""), help: "`ID[/REPLICAGROUP]` to register at the locator's registry"},
		{name: "ice-config", value: newText(""), help: "`FILE` with the properties of an IceBox or an IceStorm service, or several separated by commas; flags, environment and --config override it"},
		{name: "ice-property", value: &list{}, help: "`NAME=VALUE` of an Ice property, which overrides the files; repeatable; also written --NAME=VALUE"},
		{name: "icebox", value: newBool(), bare: "true", help: "run in place of icebox: start every IceStorm service, import its database once, keep the data beside it, and open no default port"},
		{name: "ice-tls-cert", to: &c.IceTLS.Cert, value: newText(""), help: "certificate `FILE` for Ice, instead of --tls-cert"},
		{name: "ice-tls-key", to: &c.IceTLS.Key, value: newText(""), help: "private key `FILE` for --ice-tls-cert"},
		{name: "ice-tls-ca", to: &c.IceTLS.CA, value: newText(""), help: "`FILE` with the CA certificates of ssl subscribers, instead of --tls-ca"},
	}
}
