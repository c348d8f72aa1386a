package server

import (
	"fmt"
	"slices"
	"strings"

	iceconfig "floe/transport/ice/config"
)

// adapterNames lists the adapters that have an endpoint for which match returns true, or returns "".
func adapterNames(adapters []iceconfig.Adapter, match func(iceconfig.Endpoint) bool) string {
	var names []string
	for _, a := range adapters {
		if slices.ContainsFunc(a.Endpoints, match) {
			names = append(names, a.Name)
		}
	}
	return strings.Join(names, ", ")
}

// accessNotes explains who can reach a node that runs in place of icebox, where no flag says so.
func (o *options) accessNotes() (notes []string) {
	if !o.IceBox {
		return nil
	}
	note := func(names, format string) {
		if names != "" {
			notes = append(notes, fmt.Sprintf(format, names))
		}
	}
	service, admin := []iceconfig.Adapter{o.IceService.Manager, o.IceService.Publish}, []iceconfig.Adapter(nil)
	if o.IceAdmin != nil {
		admin = []iceconfig.Adapter{o.IceAdmin.Object, o.IceAdmin.Manager}
	}
	external := func(e iceconfig.Endpoint) bool {
		return firstExternal([]string{o.addressOf(e)}) != "" && len(o.allowList(IceListener(e.Type))) == 0
	}
	open := func(e iceconfig.Endpoint) bool { return external(e) && !e.Secure() }
	secure := func(e iceconfig.Endpoint) bool { return external(e) && e.Secure() }
	note(adapterNames(service, open),
		"%s: open to any host, as in IceStorm; Floe.AllowFrom=CIDR[,...] restricts that")
	note(adapterNames(admin, open),
		"%s: any host can stop this server, as with icebox; -h 127.0.0.1 or Floe.AllowFrom restricts that")
	note(adapterNames(slices.Concat(service, admin), secure),
		"%s: open over TLS to any host that the certificate settings accept, as in IceStorm")
	if o.IceService.Transient != nil && o.IceAnyHost {
		note(adapterNames(service, func(e iceconfig.Endpoint) bool { return !e.IP.IsValid() }),
			"%s: a transient service listens on every interface too; Floe.Bind=127.0.0.1 keeps it on loopback")
	}
	if o.IceOlderData && o.Bind == "127.0.0.1" {
		note(adapterNames(slices.Concat(service, admin), func(e iceconfig.Endpoint) bool { return !e.IP.IsValid() }),
			"%s: other hosts cannot connect, because an earlier floe may have kept these endpoints on loopback; "+
				"Floe.Bind=0.0.0.0 serves them as IceStorm does")
	}
	if o.admitsOnlyReplicas() {
		note(o.IceService.Replica.Node.Name, "%s: the peer port admits only the hosts of the replicas")
	}
	return notes
}

// admitsOnlyReplicas reports whether the peer port is restricted to the hosts of the replicas. Node certificates and
// --insecure=peer lift the restriction. So does IceSSL for a node of v0.3.0, whose peers may use any source address.
func (o *options) admitsOnlyReplicas() bool {
	return o.IceBox && o.IceService.Replica != nil && firstExternal(o.at["peer"]) != "" &&
		!o.encrypted("peer") && !slices.Contains(o.Insecure, "peer") && !(o.IceOlderData && o.protected("peer"))
}

// PeerPort returns the address that the peer port would listen on, and whether it would admit only replicas.
func (c Config) PeerPort() (at string, onlyReplicas bool, err error) {
	o, err := readOptions(c)
	if err != nil {
		return "", false, err
	}
	return o.at["peer"][0], o.admitsOnlyReplicas(), nil
}
