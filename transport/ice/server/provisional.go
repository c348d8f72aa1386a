package server

import (
	"context"
	"encoding/binary"
	"slices"

	"floe/transport/ice/proto"
)

// Confirmer is a [Session] that can make the effects of several requests durable together.
type Confirmer interface {
	Confirm(ctx context.Context) error
}

// provisionalReply is a buffered reply that awaits its confirmation.
type provisionalReply struct {
	id       int32
	failOver func(context.Context) bool // see ProvisionalOrFailOver; may be nil
}

// Provisional holds back the reply to an inline request until its session, which must be a [Confirmer], has confirmed it.
// If that fails, the client gets the error instead.
func (r *Request) Provisional() { r.ProvisionalOrFailOver(nil) }

// ProvisionalOrFailOver is [Request.Provisional] for a request that may take effect twice. If the confirmation fails and
// failOver reports true, the client retries as after [Request.FailOver]. failOver may be nil.
func (r *Request) ProvisionalOrFailOver(failOver func(context.Context) bool) {
	r.conn.provisional = append(r.conn.provisional, provisionalReply{id: r.ID, failOver: failOver})
}

// confirm makes the buffered replies final.
func (c *conn) confirm() {
	ctx := c.listener.server.ctx
	waiting := c.provisional
	c.provisional = waiting[:0]
	err := c.request.session.(Confirmer).Confirm(ctx)
	if err == nil {
		return
	}

	var final []byte
	for rest := c.replies; len(rest) > 0; {
		size := binary.LittleEndian.Uint32(rest[proto.HeaderSize-4:])
		id := int32(binary.LittleEndian.Uint32(rest[proto.HeaderSize:]))
		if i := slices.IndexFunc(waiting, func(p provisionalReply) bool { return p.id == id }); i >= 0 {
			final = c.failUnconfirmed(ctx, final, waiting[i], err)
		} else {
			final = append(final, rest[:size]...)
		}
		rest = rest[size:]
	}
	c.replies = final
}

// failUnconfirmed redirects the client of a request whose confirmation has failed, or else appends an error reply.
func (c *conn) failUnconfirmed(ctx context.Context, dst []byte, p provisionalReply, cause error) []byte {
	if p.failOver != nil && p.failOver(ctx) {
		if retries := c.redirect(cause); retries {
			return dst
		}
	}
	return proto.AppendUnknown(dst, p.id, proto.StatusUnknownException, cause.Error())
}
