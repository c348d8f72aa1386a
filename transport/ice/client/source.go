package client

import (
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// source produces messages for a connection. It is a subscriber, a link or a call.
type source interface {
	// queueState returns the state that the connection keeps for this source.
	place() *place
	// fill appends the pending messages to b and reports whether more remain. The connection's writer calls it.
	fill(b *batch) (more bool)
	// written is called with the entries that were handed to the kernel.
	written(entries []entry)
	// unwritten is called with the entries that were not written completely. A call of lost follows.
	unwritten(entries []entry)
	// reply delivers the reply to one of the source's requests. Any sends that it triggers are deferred to b.
	reply(r *proto.Reply, b *delivery.Burst)
	// lost is called once for each attached source when the connection has closed, after all other calls.
	lost(c *conn, cause error)
}

// queueState is guarded by the mutex of the connection that the source is attached to.
type place struct {
	listed bool // whether the source is in conn.ready
}
