package raftnet

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/dial"
	"floe/cluster/internal/peers"
)

// Streams shares one raft.StreamLayer between the Raft instances that a node
// runs one after the other: Raft closes the layer it is given.
type Streams struct {
	layer  raft.StreamLayer
	id     string
	book   *peers.Book
	labels Labels
	conns  chan net.Conn
	done   chan struct{}
}

// Labels tie a connection to the node that it is meant for.
type Labels interface {
	// Send begins a connection to a node.
	Send(conn net.Conn, id string, timeout time.Duration) error
	// Check returns a connection whose reads fail if it is meant for another node.
	Check(accepted net.Conn) net.Conn
}

// NewStreams takes over the layer of the node with that id.
func NewStreams(layer raft.StreamLayer, id string, book *peers.Book, labels Labels) *Streams {
	return &Streams{layer: layer, id: id, book: book, labels: labels, conns: make(chan net.Conn), done: make(chan struct{})}
}

// Stop ends Run and closes the shared layer.
func (s *Streams) Stop() {
	close(s.done)
	s.layer.Close()
}

// ServerAddr is raft's question: its own address stays its id, that of another
// is id@host:port, so that two nodes never share a connection of Raft's pool.
func (s *Streams) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == s.id {
		return raft.ServerAddress(id), nil
	}
	if address, ok := s.book.Pick(NodeID(string(id))); ok {
		return raft.ServerAddress(string(id) + "@" + address), nil
	}
	return raft.ServerAddress(id), nil // dialling an id fails in words
}

// Run accepts until stop, or until the layer is closed. Connections that no
// Raft wants within a second are closed.
func (s *Streams) Run() {
	for {
		conn, err := s.layer.Accept()
		if err != nil {
			return
		}
		select {
		case s.conns <- conn:
		case <-time.After(time.Second):
			conn.Close()
		case <-s.done:
			conn.Close()
			return
		}
	}
}

// streamLayer is the layer of one Raft instance.
type streamLayer struct {
	*Streams
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
}

// ForRaft returns the layer for one Raft instance.
func (s *Streams) ForRaft() raft.StreamLayer {
	ctx, cancel := context.WithCancel(context.Background())
	return &streamLayer{s, ctx, cancel}
}

// Accept waits for a connection.
func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return dial.Bind(l.ctx, l.labels.Check(conn)), nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial connects to a node, as ServerAddr names it.
func (l *streamLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, address, known := strings.Cut(string(target), "@")
	id = NodeID(id)
	if !known {
		return nil, fmt.Errorf("node %s: no address known", id)
	}
	conn, err := dial.Until(l.ctx.Done(), func() (net.Conn, error) { return l.layer.Dial(raft.ServerAddress(address), timeout) })
	if err != nil {
		l.book.Failed(address)
		return nil, err
	}
	l.book.Worked(address)
	if err := l.labels.Send(conn, id, timeout); err != nil {
		conn.Close()
		return nil, err
	}
	return dial.Bind(l.ctx, FollowProgress(conn)), nil
}

// Addr is the node's id: Raft takes it for its own address.
func (l *streamLayer) Addr() net.Addr { return idAddr(l.id) }

// Close closes what Raft leaves open: its own Close lets connections live.
func (l *streamLayer) Close() error {
	l.cancel()
	return nil
}

// idAddr is a node id in the place of a socket address.
type idAddr string

// Network is "floe".
func (idAddr) Network() string { return "floe" }

// String is the id.
func (a idAddr) String() string { return string(a) }
