package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"floe/transport/ice/proto"
)

// maxDatagram is the largest UDP payload, in bytes.
const maxDatagram = 65507

// refreshEvery is the minimum interval between calls of Objects.Refresh for datagrams, which are easy to forge.
const refreshEvery = 100 * time.Millisecond

// packets serves one UDP socket. Requests get no reply, and only inline operations are executed.
type packets struct {
	*listener
	request   Request
	refreshed time.Time
}

// ServePacket receives datagrams until Shutdown, then returns nil. It closes p. Datagrams that are not Ice requests are
// dropped and counted.
func (s *Server) ServePacket(p net.PacketConn, name string) error {
	ln := newListener(s, Transport{Name: name}, p)
	if !s.add(ln) {
		p.Close()
		return ErrClosed
	}
	defer s.remove(ln)
	defer p.Close()
	in := packets{listener: ln}
	return in.serve(p)
}

func (p *packets) serve(socket net.PacketConn) error {
	buf := make([]byte, maxDatagram+1)
	for {
		n, from, err := socket.ReadFrom(buf)
		if p.server.isClosed() {
			return nil
		}
		if errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("listener %s: %w", p.transport.Name, err)
		}
		if err != nil { // for example, an ICMP error
			continue
		}
		udp, _ := from.(*net.UDPAddr) // nil gives the zero address
		if err := p.datagram(p.server.ctx, buf[:n], udp.AddrPort()); err != nil {
			p.gate.BadInput(from.String(), err)
		}
	}
}

// datagram runs the requests in one datagram.
func (p *packets) datagram(ctx context.Context, b []byte, from netip.AddrPort) error {
	h, err := proto.ParseHeader(b, p.server.config.MessageSizeMax)
	if err != nil {
		return err
	}
	if h.Size > len(b) {
		return fmt.Errorf("%w: datagram of %d bytes announces a size of %d", proto.ErrProtocol, len(b), h.Size)
	}
	body, err := decompress(h, b[proto.HeaderSize:h.Size], p.server.config.MessageSizeMax)
	if err != nil {
		return err
	}
	p.request.addr = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
	if a := p.server.config.Authorizer; a != nil {
		p.request.client.access = a.Anonymous(p.request.client.access, p.request.From())
	}
	switch h.Type {
	case proto.MessageRequest:
		return p.single(ctx, body)
	case proto.MessageBatchRequest:
		return p.batch(ctx, body)
	}
	return fmt.Errorf("%w: a %v in a datagram", proto.ErrProtocol, h.Type)
}

func (p *packets) single(ctx context.Context, body []byte) error {
	if err := proto.ParseRequest(body, &p.request.Request); err != nil {
		return err
	}
	p.request.ID = 0
	p.dispatch(ctx)
	return nil
}

func (p *packets) batch(ctx context.Context, body []byte) error {
	b, err := proto.ParseBatch(body)
	if err != nil {
		return err
	}
	for b.Next(&p.request.Request) {
		p.dispatch(ctx)
	}
	return b.Err()
}

func (p *packets) dispatch(ctx context.Context) {
	if s := p.locate(ctx); s == nil || s.Inline(&p.request) {
		p.server.execute(ctx, s, &p.request, nil)
	}
}

func (p *packets) locate(ctx context.Context) Servant {
	objects, id := p.server.config.Objects, p.request.Identity
	if s := objects.Locate(id); s != nil {
		return s
	}
	if time.Since(p.refreshed) < refreshEvery {
		return nil
	}
	refreshed := objects.Refresh(ctx, id)
	p.refreshed = time.Now()
	if !refreshed {
		return nil
	}
	return objects.Locate(id)
}
