package icebox

import (
	"cmp"
	"slices"

	"floe/cmd/node/internal/server"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

// AdapterProxies returns a proxy for each of the two adapters of an IceStorm that runs with this configuration. A proxy
// is null if its address is known only while the service runs.
func (l *Launch) AdapterProxies() (manager, publish proto.Proxy) {
	return adapterProxy(&l.service.Manager), adapterProxy(&l.service.Publish)
}

func adapterProxy(a *iceconfig.Adapter) proto.Proxy {
	p := proto.NewProxy(proto.Identity{Name: "dummy"})
	switch {
	case a.Registration.ID != "":
		p.AdapterID = cmp.Or(a.Registration.ReplicaGroup, a.Registration.ID)
		return p
	case len(a.Replicated) > 0:
		p.Endpoints = a.Replicated
	case len(a.Published) > 0:
		p.Endpoints = a.Published
	default:
		for _, e := range a.Endpoints {
			if e.Host == "" || e.IP.IsUnspecified() {
				e.Host = append(server.InterfaceAddresses(), loopback)[0].String()
			}
			e.Host = cmp.Or(a.PublishedHost, e.Host)
			if e.Port != 0 && !slices.ContainsFunc(p.Endpoints, func(o proto.Endpoint) bool { return o.String() == e.String() }) {
				p.Endpoints = append(p.Endpoints, e.Endpoint)
			}
		}
	}
	if len(p.Endpoints) == 0 {
		return proto.Proxy{}
	}
	return p
}
