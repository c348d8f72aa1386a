package discovery

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"floe/transport/ice/proto"
)

const maxDatagram = 1 << 16

func encapsulate(params []byte) []byte {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(append(b, params...), start)
}

func request(to proto.Identity, operation string, mode byte, params []byte) []byte {
	return proto.AppendRequest(nil,
		&proto.Request{Identity: to, Operation: []byte(operation), Mode: mode, Encaps: encapsulate(params)})
}

// parseRequest returns the request in a datagram, and a decoder of its parameters.
func parseRequest(b []byte) (r proto.Request, in proto.Decoder, err error) {
	h, err := proto.ParseHeader(b, maxDatagram)
	if err != nil || h.Type != proto.MessageRequest || h.Size > len(b) {
		return r, in, proto.ErrProtocol
	}
	body := b[proto.HeaderSize:h.Size]
	if h.Compressed() {
		body, err = proto.Decompress(body, maxDatagram)
	}
	if err := cmp.Or(err, proto.ParseRequest(body, &r)); err != nil {
		return r, in, err
	}
	in, err = proto.OpenEncapsulation(r.Encaps)
	return r, in, err
}

// read handles the datagrams of a socket until Close. The caller holds mu.
func (p *Plugin) read(socket net.PacketConn, handle func(b []byte, from *net.UDPAddr)) {
	p.sockets = append(p.sockets, socket)
	p.readers.Go(func() {
		for buf := make([]byte, maxDatagram); !p.isClosed(); {
			if n, from, err := socket.ReadFrom(buf); err == nil {
				handle(bytes.Clone(buf[:n]), from.(*net.UDPAddr))
			}
		}
	})
}

func hostPort(e *proto.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// link is a network interface and one of its addresses.
type link struct {
	*net.Interface
	ip netip.Addr
}

// linksTo returns the interfaces that match name, with each of their addresses in the IP version of group. name is an
// interface's name, index or address, or a wildcard.
func linksTo(group netip.Addr, name string) (all []link, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	byIP, _ := netip.ParseAddr(name)
	for _, i := range interfaces {
		addresses, _ := i.Addrs() // it may just have been removed
		for _, a := range addresses {
			prefix, _ := netip.ParsePrefix(a.String())
			ip := prefix.Addr()
			named := byIP.IsUnspecified() || byIP.WithZone("") == ip ||
				slices.Contains([]string{"", "*", i.Name, strconv.Itoa(i.Index)}, name)
			if named && i.Flags&net.FlagUp != 0 && ip.Is4() == group.Is4() {
				all = append(all, link{&i, ip.WithZone(i.Name)})
			}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("this machine has no interface %q for %s", cmp.Or(name, "*"), group)
	}
	return all, nil
}

// Check returns an error if this machine lacks an interface that the endpoints need. It opens no socket for them.
func (c *Config) Check() error {
	for _, e := range slices.Concat(c.Lookup, c.Multicast) {
		if group, _ := netip.ParseAddr(e.Host); group.IsMulticast() {
			if _, err := linksTo(group, e.Interface); err != nil {
				return err
			}
		}
	}
	return nil
}

// forAny calls f for every item, and returns an error only if all calls fail.
func forAny[T any](items []T, f func(T) error) error {
	var errs []error
	for _, item := range items {
		errs = append(errs, f(item))
	}
	if slices.Contains(errs, nil) {
		return nil
	}
	return cmp.Or(errs...)
}

// join returns a socket that receives the datagrams for an endpoint. Other processes can join the same group and port.
func join(e *proto.Endpoint) (net.PacketConn, error) {
	group, _ := netip.ParseAddr(e.Host)
	if !group.IsMulticast() {
		return net.ListenPacket("udp", hostPort(e))
	}
	links, err := linksTo(group, e.Interface)
	if err != nil {
		return nil, err
	}
	socket, err := net.ListenPacket(networkOf(group), hostPort(e))
	if err != nil {
		return nil, err
	}
	joinGroup := ipv4.NewPacketConn(socket).JoinGroup
	if group.Is6() {
		joinGroup = ipv6.NewPacketConn(socket).JoinGroup
	}
	if err := forAny(links, func(l link) error { return joinGroup(l.Interface, &net.UDPAddr{IP: group.AsSlice()}) }); err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	return socket, nil
}

func networkOf(ip netip.Addr) string {
	if ip.Is4() {
		return "udp4"
	}
	return "udp6"
}

// sendToAll sends a message to each endpoint, from each of its interfaces. It fails if none could be sent.
func sendToAll(endpoints []proto.Endpoint, message func(source netip.Addr) []byte) error {
	return forAny(endpoints, func(e proto.Endpoint) error {
		to, err := netip.ParseAddrPort(hostPort(&e))
		if err != nil {
			return err
		}
		if !to.Addr().IsMulticast() {
			return sendUnicast(to, message)
		}
		links, err := linksTo(to.Addr(), e.Interface)
		return cmp.Or(err, forAny(links, func(l link) error { return l.send(to, max(1, int(e.TTL)), message(l.ip)) }))
	})
}

func sendUnicast(to netip.AddrPort, message func(source netip.Addr) []byte) error {
	socket, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return err
	}
	defer socket.Close()
	_, err = socket.Write(message(socket.LocalAddr().(*net.UDPAddr).AddrPort().Addr()))
	return err
}

func (l link) send(group netip.AddrPort, hops int, message []byte) error {
	socket, err := net.ListenUDP(networkOf(l.ip), net.UDPAddrFromAddrPort(netip.AddrPortFrom(l.ip, 0)))
	if err != nil {
		return err
	}
	defer socket.Close()
	if l.ip.Is4() {
		c := ipv4.NewPacketConn(socket)
		err = errors.Join(c.SetMulticastInterface(l.Interface), c.SetMulticastTTL(hops))
	} else {
		c := ipv6.NewPacketConn(socket)
		err = errors.Join(c.SetMulticastInterface(l.Interface), c.SetMulticastHopLimit(hops))
	}
	if err == nil {
		_, err = socket.WriteToUDPAddrPort(message, group)
	}
	return err
}
