package wire

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
)

// methodVouch is the call that [Options.Vouch] serves. A port without that function passes it to its handler, which
// refuses it like any unknown method.
const methodVouch = "wire.vouch"

var (
	errVouchWithoutTLS = errors.New("vouching requires TLS")
	errSecondDial      = errors.New("the peer retired the connection")
)

// AskToVouch passes request to the [Options.Vouch] of the port at address, over a connection that it opens for this call
// alone. It returns the reply, and that connection as WrapDialled made it, so that the caller can tell who has replied.
// The connection is closed by then.
func (p *Port) AskToVouch(ctx context.Context, address string, request []byte) (reply []byte, over net.Conn, err error) {
	if p.cfg.WrapDialled == nil {
		return nil, nil, errVouchWithoutTLS
	}

	var dialled atomic.Bool
	opts := p.cfg.Options
	opts.BulkCall = 0
	opts.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if dialled.Swap(true) {
			return nil, errSecondDial
		}
		return p.cfg.dial(ctx, network, address)
	}
	opts.WrapDialled = func(nc net.Conn, address string) net.Conn {
		over = p.cfg.WrapDialled(nc, address)
		return over
	}

	client := NewClient(opts)
	reply, err = client.Call(ctx, address, methodVouch, request)
	client.Close() // waits for the goroutine that sets over
	if err != nil {
		return nil, nil, err
	}
	return reply, over, nil
}
