package discovery

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"floe/transport/ice/proto"
)

// response is one server's response to a query.
type response struct {
	proxy   proto.Proxy
	isGroup bool
}

const (
	// maxResponses limits the responses that one query takes.
	maxResponses = 256
	// minGroupWait is the shortest wait for the other members of a replica group.
	minGroupWait = 10 * time.Millisecond
)

// find asks the group for subject, an encoded id. It returns the null proxy if no server responds.
func (p *Plugin) find(ctx context.Context, operation string, subject []byte) (proto.Proxy, error) {
	select {
	case <-ctx.Done():
		return proto.Proxy{}, context.Cause(ctx)
	case r := <-p.shared.DoChan(operation+string(subject), func() (any, error) { return p.query(operation, subject) }):
		return r.Val.(proto.Proxy), r.Err
	}
}

func (p *Plugin) query(operation string, subject []byte) (proto.Proxy, error) {
	name, responses := rand.Text(), make(chan response, maxResponses)
	at, err := p.expect(name, responses)
	if err != nil {
		return proto.Proxy{}, fmt.Errorf("listen for discovery responses: %w", err)
	}
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.queries, name)
	}()
	message := func(source netip.Addr) []byte {
		if !at.Addr().IsUnspecified() {
			source = at.Addr()
		}
		reply := proto.NewProxy(proto.Identity{Name: name}, proto.Endpoint{Type: proto.EndpointUDP,
			Host: cmp.Or(p.config.Published.Host, source.Unmap().WithZone("").String()),
			Port: cmp.Or(p.config.Published.Port, int32(at.Port()))})
		reply.Mode = proto.Datagram
		params := proto.AppendProxy(append(proto.AppendString(nil, p.scope()), subject...), &reply, proto.Encoding11)
		return request(p.lookupObject(), operation, proto.ModeIdempotent, params)
	}
	for range 1 + p.config.Retries {
		began := time.Now()
		if err := sendToAll(p.config.Lookup, message); err != nil {
			return proto.Proxy{}, fmt.Errorf("send a discovery query: %w", err)
		}
		select {
		case <-p.closed:
			return proto.Proxy{}, net.ErrClosed
		case <-time.After(p.config.Timeout):
		case first := <-responses:
			if first.isGroup {
				select {
				case <-p.closed:
				case <-time.After(max(time.Since(began)*time.Duration(p.config.LatencyMultiplier), minGroupWait)):
				}
				for range len(responses) {
					first.proxy = merge(first.proxy, (<-responses).proxy)
				}
			}
			return first.proxy, nil
		}
	}
	return proto.Proxy{}, nil
}

func (p *Plugin) lookupObject() proto.Identity {
	if p.config.FindsLocator {
		return proto.Identity{Name: "Lookup", Category: "IceLocatorDiscovery"}
	}
	return proto.Identity{Name: "Lookup", Category: "IceDiscovery"}
}

// expect registers a query, and returns the address at which its responses are received.
func (p *Plugin) expect(name string, responses chan response) (netip.AddrPort, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isClosed() {
		return netip.AddrPort{}, net.ErrClosed
	}
	if p.replies == nil {
		socket, err := net.ListenPacket("udp", hostPort(&p.config.Reply))
		if err != nil {
			return netip.AddrPort{}, err
		}
		p.replies = socket
		p.read(socket, func(b []byte, _ *net.UDPAddr) { p.receive(b) })
	}
	p.queries[name] = responses
	return p.replies.LocalAddr().(*net.UDPAddr).AddrPort(), nil
}

// receive passes a datagram to the query that it responds to, if any.
func (p *Plugin) receive(b []byte) {
	call, in, err := parseRequest(b)
	if err != nil {
		return
	}
	var r response
	switch operation := string(call.Operation); {
	case p.config.FindsLocator:
		r.proxy = in.Proxy()
		if len(r.proxy.Endpoints) == 0 || !slices.Contains([]string{"", r.proxy.Identity.Category}, p.scope()) {
			return
		}
	case operation == "foundObjectById":
		_, r.proxy = in.Identity(), in.Proxy()
	case operation == "foundAdapterById":
		_, r.proxy, r.isGroup = in.String(), in.Proxy(), in.Bool()
	}
	if in.Err() != nil || r.proxy.IsNull() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case p.queries[call.Identity.Name] <- r:
	default: // the query has ended, or has enough responses
	}
}
