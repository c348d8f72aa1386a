package server

import (
	"context"
	"fmt"
	"slices"

	"floe/transport/ice/proto"
)

// Interface describes a Slice interface whose objects are implemented by values of type S.
type Interface[S any] struct {
	// IDs are the type ids of the interface and its bases, sorted.
	IDs []string
	// ID is the most derived type id in IDs.
	ID string
	// Operations holds the operations by name, except the built-in ones such as ice_ping.
	Operations map[string]Operation[S]
}

// Operation is one operation of an interface.
type Operation[S any] struct {
	// Mode is ModeNormal or ModeIdempotent, and a request's mode must match it. An idempotent operation also accepts
	// ModeNonmutating, which older clients send.
	Mode byte
	// Inline is set if Do never blocks.
	Inline bool
	// Do reads the parameters from c.In, performs the operation and appends the results to c.Out. Its error is sent as
	// described at [AppendError]. The servant comes first so that Do can be a method expression.
	Do func(s S, ctx context.Context, c *Call) error
}

// Call is one request to a typed operation.
type Call struct {
	*Request
	// In is positioned at the first parameter. The operation must call In.Finish before it has any effect.
	In proto.Decoder
	// Out receives the results in the encoding of In, with out parameters before the return value.
	Out []byte
}

// Bind returns the servant for one object. It holds only i and s, so it is cheap if S is a pointer.
func (i *Interface[S]) Bind(s S) Servant { return object[S]{i, s} }

type object[S any] struct {
	of      *Interface[S]
	servant S
}

// Inline reports whether the requested operation never blocks.
func (o object[S]) Inline(r *Request) bool {
	op, known := o.of.Operations[string(r.Operation)]
	return op.Inline || !known
}

// Dispatch checks facet, operation, mode and encoding, then runs the operation.
func (o object[S]) Dispatch(ctx context.Context, r *Request, dst []byte) []byte {
	if r.Facet != "" {
		return proto.AppendNotExist(dst, proto.StatusFacetNotExist, &r.Request)
	}
	do := o.find(r)
	if do == nil {
		return proto.AppendNotExist(dst, proto.StatusOperationNotExist, &r.Request)
	}
	reply, err := o.run(ctx, do, r, dst)
	if err != nil {
		return AppendError(dst, r, err)
	}
	return reply
}

func (o object[S]) run(ctx context.Context, do func(S, context.Context, *Call) error, r *Request, dst []byte) ([]byte, error) {
	if err := o.checkMode(r); err != nil {
		return nil, err
	}
	in, err := proto.OpenEncapsulation(r.Encaps)
	if err != nil {
		return nil, err
	}
	dst, result := proto.BeginResult(dst, r.ID, in.Encoding())
	call := Call{Request: r, In: in, Out: dst}
	if err := do(o.servant, ctx, &call); err != nil {
		return nil, err
	}
	return proto.EndResult(call.Out, result), nil
}

// checkMode rejects a request with the wrong mode. The built-in operations accept any mode.
func (o object[S]) checkMode(r *Request) error {
	op, typed := o.of.Operations[string(r.Operation)]
	if !typed || r.Mode == op.Mode || op.Mode == proto.ModeIdempotent && r.Mode == proto.ModeNonmutating {
		return nil
	}
	return &proto.UnknownError{
		Status: proto.StatusUnknownLocalException,
		Text:   fmt.Sprintf("unexpected operation mode. expected = %d received = %d", op.Mode, r.Mode),
	}
}

// find returns the handler for the operation of r, or nil.
func (o object[S]) find(r *Request) func(S, context.Context, *Call) error {
	switch string(r.Operation) {
	case "ice_ping":
		return func(_ S, _ context.Context, c *Call) error { return c.In.Finish() }
	case "ice_isA":
		return o.isA
	case "ice_id":
		return o.id
	case "ice_ids":
		return o.ids
	}
	return o.of.Operations[string(r.Operation)].Do
}

func (o object[S]) isA(_ S, _ context.Context, c *Call) error {
	id := c.In.String()
	if err := c.In.Finish(); err != nil {
		return err
	}
	c.Out = proto.AppendBool(c.Out, slices.Contains(o.of.IDs, id))
	return nil
}

func (o object[S]) id(_ S, _ context.Context, c *Call) error {
	c.Out = proto.AppendString(c.Out, o.of.ID)
	return c.In.Finish()
}

func (o object[S]) ids(_ S, _ context.Context, c *Call) error {
	c.Out = proto.AppendStrings(c.Out, o.of.IDs)
	return c.In.Finish()
}
