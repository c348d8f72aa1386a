package clustertest

import (
	"net"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// HoldAnswers delays the node's answers to Raft requests until release is
// called. A later call takes over the answers that are written after it.
func (n *Node) HoldAnswers() (release func()) {
	held := make(chan struct{})
	n.held.Store(&held)
	return func() { close(held) }
}

type holdingLayer struct {
	raft.StreamLayer
	held *atomic.Pointer[chan struct{}]
}

func (l holdingLayer) Accept() (net.Conn, error) {
	c, err := l.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &holdingConn{c, l.held}, nil
}

type holdingConn struct {
	net.Conn
	held *atomic.Pointer[chan struct{}]
}

func (c *holdingConn) Write(b []byte) (int, error) {
	if held := c.held.Load(); held != nil {
		<-*held
	}
	return c.Conn.Write(b)
}
