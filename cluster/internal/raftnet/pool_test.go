package raftnet

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/scripts/floetest/virtual"
)

// countingLayer connects to a transport that accepts every request, and counts the open connections.
type countingLayer struct {
	conns chan net.Conn
	open  int
}

type countedConn struct {
	net.Conn
	layer *countingLayer
}

func (c countedConn) Close() error { c.layer.open--; return c.Conn.Close() }

func (l *countingLayer) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	l.open++
	l.conns <- far
	return countedConn{near, l}, nil
}

func (l *countingLayer) Accept() (net.Conn, error) {
	if c, ok := <-l.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *countingLayer) Close() error { close(l.conns); return nil }
func (*countingLayer) Addr() net.Addr { return &net.TCPAddr{} }

func TestPoolsUseOneConnectionPerRequestClassAndCloseOnDrop(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		layer := &countingLayer{conns: make(chan net.Conn)}
		server := raft.NewNetworkTransport(layer, 4, time.Minute, io.Discard)
		defer server.Close()
		p := pools{all: map[poolKey]pooled{}, open: func() *raft.NetworkTransport {
			return raft.NewNetworkTransport(DialOnly(layer), 4, time.Minute, io.Discard)
		}}
		defer p.close()
		//lint:ignore SA1019 Raft sets the field in all its own requests.
		heartbeat := raft.AppendEntriesRequest{Leader: []byte("n1")}
		entries := heartbeat
		entries.PrevLogEntry = 1
		for _, target := range []raft.ServerAddress{"first address", "after a move"} {
			for _, r := range []*raft.AppendEntriesRequest{&heartbeat, &entries, {}, &heartbeat, &entries} {
				go func() {
					rpc := <-server.Consumer()
					rpc.Respond(&raft.AppendEntriesResponse{}, nil)
				}()
				err := p.use(poolKey{"n2", poolFor(r)}, target, func(t *raft.NetworkTransport, to raft.ServerAddress) error {
					return t.AppendEntries("n2", to, r, new(raft.AppendEntriesResponse))
				})
				if err != nil {
					t.Fatal(err)
				}
			}
			if layer.open != 3 {
				t.Errorf("%s: %d connections, want one each for heartbeats, entries and hints", target, layer.open)
			}
		}
		if p.drop("n2"); layer.open != 0 {
			t.Errorf("%d connections after the node was dropped", layer.open)
		}
	})
}
