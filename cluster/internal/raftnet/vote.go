package raftnet

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"github.com/hashicorp/raft"
)

// askForVote sends a request for a vote or a pre-vote, and repeats it once if its connection was broken. A follower does
// not use its connections, so they die unnoticed, and Raft asks each voter only once in an election. The repeat is safe,
// because a voter grants its vote to only one candidate in a term.
func (g *Gate) askForVote(id raft.ServerID, target raft.ServerAddress, send sendFunc) error {
	if err := g.mayCampaign(); err != nil {
		return err
	}

	err := g.call(id, target, controlPool, send)
	if !isBroken(err) {
		return err
	}

	g.pools.drop(id)
	return g.call(id, target, controlPool, send)
}

// isBroken reports whether a request failed because its connection had ended, and not by a timeout or a refusal.
func isBroken(err error) bool {
	if decoding, ok := err.(interface{ Cause() error }); ok { // the errors of go-msgpack have no Unwrap
		err = decoding.Cause()
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "write" {
		return !errors.Is(err, os.ErrDeadlineExceeded) // the first write gets the error with which keep-alive gave up
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
}
