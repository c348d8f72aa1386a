package ice

import (
	"context"
	"errors"

	"floe/transport/ice/proto"
)

var errNoCaller = errors.New("this node calls no other Ice servers")

// call invokes an operation on another Ice server and returns the result's encapsulation. An exception is returned as
// by proto.Reply.Err. Any other error means that no reply was received.
func call(ctx context.Context, caller Caller, target *proto.Proxy, operation string, mode byte, params []byte) ([]byte, error) {
	if caller == nil {
		return nil, errNoCaller
	}
	reply, err := caller.Call(ctx, target, operation, mode, nil, params)
	if err != nil {
		return nil, err
	}
	return reply.Encaps, reply.Err()
}

// proxyIn decodes a result that is a proxy.
func proxyIn(result []byte) (proto.Proxy, error) {
	d, err := proto.OpenEncapsulation(result)
	if err != nil {
		return proto.Proxy{}, err
	}
	p := d.Proxy()
	return p, d.Finish()
}

// encapsulate returns an encapsulation of what appendTo appends.
func encapsulate(appendTo func([]byte) []byte) []byte {
	dst, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(appendTo(dst), start)
}
