package raftnet

import (
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// pipes is a stream layer that connects a transport to itself and counts the dials.
type pipes struct {
	conns  chan net.Conn
	dialed int
}

func (p *pipes) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	p.dialed++
	p.conns <- far
	return near, nil
}

func (p *pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p *pipes) Close() error { close(p.conns); return nil }
func (*pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (*pipes) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

func TestHeartbeatsKeepTheirConnection(t *testing.T) {
	p := &pipes{conns: make(chan net.Conn)}
	trans := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: p, ServerAddressProvider: p, MaxPool: 4, Logger: hclog.NewNullLogger()})
	defer trans.Close()
	defer trans.CloseStreams()
	//lint:ignore SA1019 Raft sets the field in all its own requests.
	heartbeat := raft.AppendEntriesRequest{Leader: []byte("n1")}
	entries := heartbeat
	entries.PrevLogEntry = 1
	for _, r := range []*raft.AppendEntriesRequest{&heartbeat, &entries, {}, &heartbeat, &entries} {
		go func() {
			rpc := <-trans.Consumer()
			rpc.Respond(&raft.AppendEntriesResponse{}, nil)
		}()
		id := PoolFor("n2", r)
		if err := trans.AppendEntries(id, "n2", r, new(raft.AppendEntriesResponse)); err != nil || NodeID(string(id)) != "n2" {
			t.Fatalf("%s: %v", id, err)
		}
	}
	if p.dialed != 3 {
		t.Errorf("%d connections, want one each for heartbeats, entries and hints", p.dialed)
	}
}
