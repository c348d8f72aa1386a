package raftnet

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// breakingLayer makes the next read or write on one of its connections fail.
type breakingLayer struct {
	net.Listener
	failure *atomic.Pointer[net.OpError]
}

type breakingConn struct {
	net.Conn
	layer *breakingLayer
}

func (l *breakingLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", string(address), timeout)
	return breakingConn{conn, l}, err
}

func (c breakingConn) Read(b []byte) (int, error)  { return c.perform("read", c.Conn.Read, b) }
func (c breakingConn) Write(b []byte) (int, error) { return c.perform("write", c.Conn.Write, b) }

func (c breakingConn) perform(op string, call func([]byte) (int, error), b []byte) (int, error) {
	if failure := c.layer.failure.Load(); failure != nil && failure.Op == op {
		return 0, c.layer.failure.Swap(nil)
	}
	return call(b)
}

func TestOnlyVotesAreRepeatedAndOnlyOnABrokenConnection(t *testing.T) {
	for _, c := range []struct {
		failure  net.OpError
		repeated bool
	}{
		{net.OpError{Op: "write", Err: syscall.EPIPE}, true},
		{net.OpError{Op: "write", Err: syscall.ETIMEDOUT}, true},
		{net.OpError{Op: "read", Err: syscall.ECONNRESET}, true},
		{net.OpError{Op: "read", Err: io.EOF}, true},
		{net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}, false},
		{net.OpError{Op: "write", Err: os.ErrDeadlineExceeded}, false},
		{net.OpError{Op: "read", Err: errors.New("refused")}, false},
	} {
		near, far, _, _ := gates(t)
		var failure atomic.Pointer[net.OpError]
		near.pools.open = func() *raft.NetworkTransport {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			return raft.NewNetworkTransport(&breakingLayer{l, &failure}, 2, time.Minute, io.Discard)
		}

		for _, kind := range []string{"vote", "prevote", "timeout"} {
			failure.Store(&c.failure)
			err := requestSenders(near, far)[kind]()
			if want := c.repeated && kind != "timeout"; (err == nil) != want {
				t.Errorf("%s after %q: error %v; want a repeat: %v", kind, &c.failure, err, want)
			}
		}
	}
}

func TestRepeatedVoteUsesNoOtherIdleConnection(t *testing.T) {
	g, configure := configurable(t)
	g.MayVote = func() error { return nil }
	configure("n2:7")

	var used []*raft.NetworkTransport
	err := g.askForVote("n2", "", func(t *raft.NetworkTransport, _ raft.ServerAddress) error {
		used = append(used, t)
		return io.EOF
	})
	if len(used) != 2 || used[0] == used[1] {
		t.Errorf("the transports were %v, want two different ones; error %v", used, err)
	}
}
