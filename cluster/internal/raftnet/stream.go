package raftnet

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/rpc"
)

// Streams lets a node's successive Raft instances use the node's one raft.StreamLayer. Raft closes its layer when it
// stops, so each instance gets a wrapper from ForRaft.
type Streams struct {
	layer  raft.StreamLayer
	book   AddressBook
	labels Labels
	conns  chan net.Conn
	done   chan struct{}
}

// AddressBook finds a node's socket address, and records whether dialling it succeeded.
type AddressBook interface {
	Pick(id string) (address string, ok bool)
	Failed(address string)
	Worked(address string)
}

// Labels writes and checks the label at the start of a connection, which names the node that the connection is meant
// for.
type Labels interface {
	// SendLabel writes the label for a member; see MemberAddress.
	SendLabel(conn net.Conn, member raft.ServerAddress, timeout time.Duration) error
	// ExpectLabel returns a connection whose reads fail if it is meant for another node.
	ExpectLabel(accepted net.Conn) net.Conn
}

// NewStreams wraps the node's stream layer. The caller must call Run, and Stop closes the layer.
func NewStreams(layer raft.StreamLayer, book AddressBook, labels Labels) *Streams {
	return &Streams{layer: layer, book: book, labels: labels, conns: make(chan net.Conn), done: make(chan struct{})}
}

// Stop makes Run return and closes the shared layer.
func (s *Streams) Stop() {
	close(s.done)
	s.layer.Close()
}

// Locate returns the target to dial for a member, as member@host:port.
func (s *Streams) Locate(member raft.ServerAddress) raft.ServerAddress {
	id, _ := ParseMemberAddress(member)
	if address, ok := s.book.Pick(id); ok {
		return member + "@" + raft.ServerAddress(address)
	}
	return member // Dial then fails with "no address known"
}

// Run accepts connections until Stop is called or the layer is closed. It closes those that no Raft instance takes
// within a second.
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
	self   raft.ServerAddress
	ctx    context.Context // cancelled by Close
	cancel context.CancelFunc
}

// ForRaft returns the layer for one Raft instance. The self parameter is this node's MemberAddress.
func (s *Streams) ForRaft(self raft.ServerAddress) raft.StreamLayer {
	ctx, cancel := context.WithCancel(context.Background())
	return &streamLayer{s, self, ctx, cancel}
}

func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return rpc.CloseWith(l.ctx, l.labels.ExpectLabel(conn)), nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial connects to a target that Locate returned.
func (l *streamLayer) Dial(target raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	member, address, known := strings.Cut(string(target), "@")
	if !known {
		id, _ := ParseMemberAddress(target)
		return nil, fmt.Errorf("node %s: no address known", id)
	}
	conn, err := rpc.DialUntil(l.ctx.Done(), func() (net.Conn, error) {
		return l.layer.Dial(raft.ServerAddress(address), timeout)
	})
	if err != nil {
		l.book.Failed(address)
		return nil, err
	}
	l.book.Worked(address)
	if err := l.labels.SendLabel(conn, raft.ServerAddress(member), timeout); err != nil {
		conn.Close()
		return nil, err
	}
	return rpc.CloseWith(l.ctx, FollowProgress(conn)), nil
}

// Addr returns Raft's own address. Other nodes record a vote under it, so it includes the incarnation: a vote for one
// incarnation must not be repeated for another.
func (l *streamLayer) Addr() net.Addr { return idAddr(l.self) }

// Close closes the instance's connections, which Raft's transport leaves open.
func (l *streamLayer) Close() error {
	l.cancel()
	return nil
}

// DialOnly returns a layer that dials through l and accepts nothing. Closing it leaves l open.
func DialOnly(l raft.StreamLayer) raft.StreamLayer { return &dialOnly{l, make(chan struct{})} }

type dialOnly struct {
	raft.StreamLayer
	closed chan struct{}
}

func (l *dialOnly) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l *dialOnly) Close() error {
	close(l.closed) // Raft's transport calls it once
	return nil
}

// idAddr is a member's address in Raft's configuration, as a net.Addr.
type idAddr string

func (idAddr) Network() string { return "floe" }

func (a idAddr) String() string { return string(a) }
