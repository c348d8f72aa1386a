package client

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"

	"cmp"

	"floe/transport/ice/proto"
)

// address is the part of an endpoint by which connections are cached.
type address struct {
	kind     proto.EndpointType
	host     string
	port     int32
	resource string
}

func addressOf(e *proto.Endpoint) address {
	return address{kind: e.Type, host: cmp.Or(e.Host, "127.0.0.1"), port: e.Port, resource: e.Resource}
}

func (a address) endpoint() proto.Endpoint {
	return proto.Endpoint{Type: a.kind, Host: a.host, Port: a.port, Resource: a.resource, Timeout: -1}
}

func (a address) hostPort() string { return net.JoinHostPort(a.host, strconv.Itoa(int(a.port))) }

func (a address) datagram() bool { return a.kind == proto.EndpointUDP }

func (a address) secure() bool { return a.kind == proto.EndpointSSL || a.kind == proto.EndpointWSS }

func (a address) plain() bool { return !a.secure() }

// Selection holds Ice's settings for choosing endpoints. The zero value tries all of them in random order.
type Selection struct {
	// SecureOnly uses only ssl and wss endpoints; PreferSecure tries them first.
	SecureOnly, PreferSecure bool
	// Ordered keeps the order of the proxy.
	Ordered bool
}

// usable returns the addresses of a proxy in the order in which to try them.
func (s Selection) usable(p *proto.Proxy) ([]address, error) {
	datagram := p.Mode == proto.Datagram || p.Mode == proto.BatchDatagram
	var list []address
	for i := range p.Endpoints {
		e := &p.Endpoints[i]
		if e.Opaque() {
			continue
		}
		a := addressOf(e)
		if a.datagram() == datagram && (a.secure() || !p.Secure && !s.SecureOnly) && !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	if len(list) == 0 && slices.ContainsFunc(p.Endpoints, func(e proto.Endpoint) bool { return e.Opaque() }) {
		return nil, fmt.Errorf("proxy %s: %w", p.String(), errTransport)
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("proxy %s: %w", p.String(), ErrNoEndpoint)
	}
	if !s.Ordered {
		rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	if s.PreferSecure {
		list = moveAllToEnd(list, address.plain)
	}
	return list, nil
}

// moveAllToEnd moves the addresses that match behind the others, and keeps the order within both parts.
func moveAllToEnd(list []address, matches func(address) bool) []address {
	last := slices.DeleteFunc(slices.Clone(list), func(a address) bool { return !matches(a) })
	return append(slices.DeleteFunc(list, matches), last...)
}
