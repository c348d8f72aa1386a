package discovery

import (
	"fmt"
	"net"
	"slices"

	"floe/transport/ice/proto"
)

// Respond joins the multicast groups, and responds to IceDiscovery's queries until Close. adapterOf returns the id of
// the adapter or replica group that has an object, or "". guard wraps each socket, and may drop datagrams.
func (p *Plugin) Respond(adapterOf func(proto.Identity) string, guard func(net.PacketConn) net.PacketConn) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.config.Multicast {
		socket, err := join(&e)
		if err != nil {
			return fmt.Errorf("IceDiscovery: listen on %s: %w", hostPort(&e), err)
		}
		p.read(guard(socket), func(b []byte, from *net.UDPAddr) {
			// The response goes to the sender's address, not to the host in its proxy. That needs no name lookup, and a
			// query cannot direct traffic at a third host.
			if message, port := p.respond(b, adapterOf); message != nil {
				_, _ = socket.WriteTo(message, &net.UDPAddr{IP: from.IP, Zone: from.Zone, Port: port}) // the client retries
			}
		})
	}
	return nil
}

// respond returns the response to a datagram and the port to send it to, or nil.
func (p *Plugin) respond(b []byte, adapterOf func(proto.Identity) string) (message []byte, port int) {
	call, in, err := parseRequest(b)
	if err != nil || call.Identity != p.lookupObject() || in.String() != p.config.Scope {
		return nil, 0
	}
	var own proto.Proxy
	var operation string
	var params []byte
	switch string(call.Operation) {
	case "findAdapterById":
		id, isGroup := in.String(), false
		own, isGroup = p.ownAdapter(id)
		operation = "foundAdapterById"
		params = proto.AppendBool(proto.AppendProxy(proto.AppendString(nil, id), &own, proto.Encoding11), isGroup)
	case "findObjectById":
		object := proto.NewProxy(in.Identity())
		object.AdapterID = adapterOf(object.Identity)
		own, _ = p.ownAdapter(object.AdapterID)
		operation = "foundObjectById"
		params = proto.AppendProxy(proto.AppendIdentity(nil, object.Identity), &object, proto.Encoding11)
	}
	reply := in.Proxy()
	i := slices.IndexFunc(reply.Endpoints, func(e proto.Endpoint) bool { return e.Type == proto.EndpointUDP })
	if own.IsNull() || i < 0 {
		return nil, 0
	}
	return request(reply.Identity, operation, proto.ModeNormal, params), int(reply.Endpoints[i].Port)
}
