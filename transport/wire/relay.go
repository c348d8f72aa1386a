package wire

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

// A load balancer gives a connection to any node, but a link must keep its receiving node. A relay connection therefore
// begins with a request that names this node, and the node that accepts it passes it on.

// relayRequest names a node by its cluster's id and its own peer address.
type relayRequest struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	// Sender is set by the node that passes the connection on, so that access is decided for the real sender.
	Sender *relaySender `json:"sender,omitempty"`
}

type relayResponse struct {
	Error string `json:"error,omitempty"`
	// Via is the peer address of the responding node.
	Via string `json:"via,omitempty"`
}

// relaySender is a sender's address and, with TLS, the names in its verified certificate.
type relaySender struct {
	Address netip.AddrPort `json:"address"`
	Cluster string         `json:"cluster,omitempty"`
	Node    string         `json:"node,omitempty"`
}

func senderAt(from net.Addr) *relaySender {
	s := new(relaySender)
	s.Address, _ = netip.ParseAddrPort(from.String()) // the zero address is in no allowed range
	if names, certified := from.(interface {
		ClusterName() string
		NodeID() string
	}); certified {
		s.Cluster, s.Node = names.ClusterName(), names.NodeID()
	}
	return s
}

func (s *relaySender) addr() net.Addr {
	tcp := net.TCPAddrFromAddrPort(s.Address)
	if s.Cluster == "" {
		return tcp
	}
	return certifiedAddr{tcp, s.Cluster, s.Node}
}

type certifiedAddr struct {
	net.Addr
	cluster, node string
}

func (a certifiedAddr) ClusterName() string { return a.cluster }
func (a certifiedAddr) NodeID() string      { return a.node }

// relayedConn reports the sender as its peer.
type relayedConn struct {
	net.Conn
	sender net.Addr
}

func (c relayedConn) RemoteAddr() net.Addr { return c.sender }

type relayRouter = func(cluster, node string, sender net.Addr) (here bool, err error)

// ServeRelays makes the port accept relay connections. route reports whether the requested node is this one, in which
// case the connection goes to [Port.LinkListener]. Otherwise the port dials that address, so route must return an error
// unless it belongs to a member. The sender receives the error's text.
func (p *Port) ServeRelays(route func(cluster, node string, sender net.Addr) (here bool, err error)) {
	p.relays.Store(&route)
}

// OpenRelay is like [Client.OpenLink] for a connection to any node of a cluster. The stream leads to the member with the
// peer address node. via is the peer address of the node that accepted the connection.
func (c *Client) OpenRelay(tcp net.Conn, address, cluster, node string) (stream net.Conn, via string, err error) {
	return c.openRelay(tcp, address, relayRequest{Cluster: cluster, Node: node})
}

func (c *Client) openRelay(nc net.Conn, address string, request relayRequest) (net.Conn, string, error) {
	if c.opts.WrapDialled != nil {
		nc = c.opts.WrapDialled(nc, address)
	}
	if err := greet(nc, kindRelay); err != nil {
		return nil, "", err
	}
	if request.Sender != nil && isForeign(nc) {
		return nil, "", errForeign
	}
	if err := writeRelayMessage(nc, request); err != nil {
		return nil, "", err
	}
	var response relayResponse
	if err := readRelayMessage(nc, &response); err != nil {
		return nil, "", err
	}
	if response.Error != "" {
		return nil, "", errors.New(response.Error)
	}
	return nc, response.Via, nil
}

// serveRelay responds to the request on c, and then hands c over or copies its bytes. If a deadline or the response
// fails, so does the next read.
func (p *Port) serveRelay(c *conn) {
	_ = c.SetDeadline(time.Now().Add(p.cfg.HandshakeTimeout))
	sender, next, err := p.routeRelay(c)
	if err != nil {
		_ = writeRelayMessage(c, relayResponse{Error: clip(err.Error(), maxRelayError)})
		_ = c.Close()
		return
	}
	_ = writeRelayMessage(c, relayResponse{Via: p.advertise})
	_ = c.SetDeadline(time.Time{})
	if next == nil {
		p.links.hand(&conn{Conn: relayedConn{c, sender}, release: func() {}})
		return
	}
	var copying sync.WaitGroup
	copying.Go(func() { copyAndClose(next, c) })
	copyAndClose(c, next)
	copying.Wait()
}

// routeRelay reads a request. next is the connection to the requested node, or nil if that is this one.
func (p *Port) routeRelay(c *conn) (sender net.Addr, next net.Conn, err error) {
	var request relayRequest
	if err := readRelayMessage(c, &request); err != nil {
		return nil, nil, err
	}
	passedOn := request.Sender != nil
	if passedOn && isForeign(c) {
		return nil, nil, errForeign
	}
	if !passedOn {
		request.Sender = senderAt(c.RemoteAddr())
	}
	sender = request.Sender.addr()
	here, err := (*p.relays.Load())(request.Cluster, request.Node, sender)
	if err != nil || here {
		return sender, nil, err
	}
	if passedOn {
		return nil, nil, fmt.Errorf("another node has the address %s", request.Node)
	}
	next, err = p.passOn(request)
	return sender, next, err
}

// passOn connects to the requested node. It leaves time to report a failure to the sender.
func (p *Port) passOn(request relayRequest) (net.Conn, error) {
	deadline := time.Now().Add(p.cfg.HandshakeTimeout / 2)
	ctx, cancel := context.WithDeadline(p.draining, deadline)
	defer cancel()
	tcp, err := p.cfg.dial(ctx, "tcp", request.Node)
	if err != nil {
		return nil, err
	}
	detectDeadPeer(tcp, 2*p.cfg.PeerTimeout)
	tracked, open := p.client.conns.add(tcp, nil)
	if !open {
		return nil, ErrClosed
	}
	_ = tcp.SetDeadline(deadline) // fails only on a closed connection
	stream, _, err := p.client.openRelay(tracked, request.Node, request)
	if err != nil {
		_ = tracked.Close()
		return nil, err
	}
	_ = tcp.SetDeadline(time.Time{})
	return stream, nil
}

// copyAndClose ignores errors, because both ends notice the closed connection.
func copyAndClose(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
}

// maxRelayError limits the text of a refusal, in bytes.
const maxRelayError = 500

// writeRelayMessage writes a length of two bytes, and JSON.
func writeRelayMessage(w io.Writer, message any) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

func readRelayMessage(r io.Reader, message any) error {
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return err
	}
	body := make([]byte, binary.BigEndian.Uint16(size[:]))
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return json.Unmarshal(body, message)
}
