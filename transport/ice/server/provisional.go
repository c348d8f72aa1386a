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

// Provisional holds back the reply to an inline request until its session, which must be a [Confirmer], has confirmed it.
// If that fails, the client gets the error instead.
func (r *Request) Provisional() { *r.provisional = append(*r.provisional, r.ID) }

// confirm makes the buffered replies final.
func (c *conn) confirm() {
	ids := c.provisional
	c.provisional = ids[:0]
	err := c.request.session.(Confirmer).Confirm(c.listener.server.ctx)
	if err == nil {
		return
	}
	var final []byte
	for rest := c.replies; len(rest) > 0; {
		size := binary.LittleEndian.Uint32(rest[proto.HeaderSize-4:])
		if id := int32(binary.LittleEndian.Uint32(rest[proto.HeaderSize:])); slices.Contains(ids, id) {
			final = proto.AppendUnknown(final, id, proto.StatusUnknownException, err.Error())
		} else {
			final = append(final, rest[:size]...)
		}
		rest = rest[size:]
	}
	c.replies = final
}
