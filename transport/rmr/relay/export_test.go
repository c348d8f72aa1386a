package relay

import (
	"context"
	"net"
)

// SetDial replaces the function that opens connections. Call it before the first message.
func (r *Relay) SetDial(dial func(ctx context.Context, network, address string) (net.Conn, error)) {
	r.dial = func(_ *net.Dialer, ctx context.Context, network, address string) (net.Conn, error) {
		return dial(ctx, network, address)
	}
}

// FormerTables returns the number of replaced tables that the relay keeps.
func (r *Relay) FormerTables() int { return len(r.current.Load().former) }
