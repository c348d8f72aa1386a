package iceimport

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

// Location lists where a service, with all its replicas, can be reached. The zero value means that this is not known.
// Nodes exchange it as JSON.
type Location struct {
	// Manager serves the topics, and Publish their link objects.
	Manager Adapter `json:"manager"`
	Publish Adapter `json:"publish"`
	// Stated is set if the operator has listed the addresses. A proxy with one of them is then the service's, and any
	// other proxy is not.
	Stated bool `json:"stated"`
}

// Adapter lists the addresses and the registry ids of an object adapter.
type Adapter struct {
	Addresses []Address `json:"addresses"`
	IDs       []string  `json:"ids"`
}

// Address is a host and a port.
type Address struct {
	// Host is a name or an IP address, or anyLoopback.
	Host string `json:"host"`
	// Port is 0 if it is not known, for example because it changes at every start.
	Port int32 `json:"port"`
	// Published is set if Host is only what proxies contain. The service need not listen where it resolves to.
	Published bool `json:"published,omitempty"`
}

// anyLoopback is a host that stands for every loopback address.
const anyLoopback = "127.0.0.0/8"

// Add extends l by the location of another replica. A stated location is complete, so it replaces those that are not.
func (l *Location) Add(other Location) {
	if other.Stated && !l.Stated {
		*l = Location{Stated: true}
	}
	if other.Stated == l.Stated {
		l.Manager.add(other.Manager)
		l.Publish.add(other.Publish)
	}
}

func (a *Adapter) add(other Adapter) {
	a.Addresses, a.IDs = slices.Concat(a.Addresses, other.Addresses), slices.Concat(a.IDs, other.IDs)
}

// AddEndpoints adds the addresses of endpoints.
func (a *Adapter) AddEndpoints(endpoints []proto.Endpoint) {
	for _, e := range endpoints {
		if !e.Opaque() {
			a.Addresses = append(a.Addresses, Address{Host: e.Host, Port: e.Port})
		}
	}
}

// AddProxy adds the addresses or the adapter id in p.
func (a *Adapter) AddProxy(p *proto.Proxy) {
	a.AddEndpoints(p.Endpoints)
	if p.AdapterID != "" {
		a.IDs = append(a.IDs, p.AdapterID)
	}
}

func (a *Adapter) isEmpty() bool { return len(a.Addresses)+len(a.IDs) == 0 }

// Configured returns the location of a service that runs on this machine with the given configuration.
func Configured(s *iceconfig.Service) Location {
	var machine string
	if s.Version.PublishesHostName || !s.Version.Named {
		machine, _ = os.Hostname()
	}
	return Location{Manager: configuredAdapter(&s.Manager, machine), Publish: configuredAdapter(&s.Publish, machine)}
}

// configuredAdapter returns the addresses of an adapter. machine is the host that it publishes by default, or "".
func configuredAdapter(c *iceconfig.Adapter, machine string) (a Adapter) {
	for _, id := range []string{c.Registration.ID, c.Registration.ReplicaGroup} {
		if id != "" {
			a.IDs = append(a.IDs, id)
		}
	}
	a.AddEndpoints(slices.Concat(c.Published, c.Replicated))
	for _, e := range c.Endpoints {
		if e.Port == 0 && c.Registration.ID != "" { // its proxies are indirect
			continue
		}
		if machine != "" && !e.IP.IsLoopback() {
			a.Addresses = append(a.Addresses, Address{Host: machine, Port: e.Port, Published: true})
		}
		hosts := []string{e.Host, c.PublishedHost}
		if e.IP.IsValid() {
			hosts = append(hosts, e.IP.String())
		}
		if e.Host == "" || e.IP.IsUnspecified() {
			hosts = append(machineAddresses(), anyLoopback, c.PublishedHost)
		}
		for _, host := range hosts {
			if host != "" {
				a.Addresses = append(a.Addresses, Address{Host: host, Port: e.Port})
			}
		}
	}
	return a
}

func machineAddresses() (hosts []string) {
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			hosts = append(hosts, p.Addr().Unmap().String())
		}
	}
	return hosts
}

// AddReplicaHosts records that the service may be at any port of its replicas' hosts. Use it if not all of their
// configurations are at hand.
func (l *Location) AddReplicaHosts(r *iceconfig.Replica) {
	for _, peer := range r.Peers {
		host, _, _ := net.SplitHostPort(peer)
		unknownPort := Adapter{Addresses: []Address{{Host: host}}}
		l.Add(Location{Manager: unknownPort, Publish: unknownPort})
	}
}

// ParseLocation parses the operator's statement of where a service's topic manager is: a comma-separated list of
// HOST:PORT and @ADAPTER, or "none" if no link leads to the service itself.
func ParseLocation(text string) (Location, error) {
	l := Location{Stated: true}
	if strings.TrimSpace(text) == "none" {
		return l, nil
	}
	for item := range strings.SplitSeq(text, ",") {
		item = strings.TrimSpace(item)
		if id, indirect := strings.CutPrefix(item, "@"); indirect && strings.TrimSpace(id) != "" {
			l.Manager.IDs = append(l.Manager.IDs, strings.TrimSpace(id))
			continue
		}
		host, portText, _ := net.SplitHostPort(item)
		port, err := strconv.ParseUint(portText, 10, 16)
		if err != nil || port == 0 || host == "" || strings.ContainsAny(host, " \t") {
			return Location{}, fmt.Errorf("%q is not HOST:PORT, @ADAPTER or none", item)
		}
		l.Manager.Addresses = append(l.Manager.Addresses, Address{Host: host, Port: int32(port)})
	}
	return l, nil
}
