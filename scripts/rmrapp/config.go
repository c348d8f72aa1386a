package rmrapp

import (
	"cmp"
	"context"
	"net"
	"time"

	"floe/transport/rmr/proto"
)

// Config configures an App. With the zero value, the App listens on free ports of 127.0.0.1 and waits for a table
// without requesting one.
type Config struct {
	// Name is the App's host name, like RMR_SRC_ID, which peers dial by default. If empty, it is Address.
	Name string
	// Listen and Control are the HOST:PORT of the data port and the control port, 127.0.0.1:0 if empty. Port 0 picks a
	// free port, which is kept across restarts.
	Listen, Control string
	// Address is the IP address that the App announces. It defaults to that of Listen, or else to 127.0.0.1.
	Address string
	// RouteManager is the HOST:PORT from which to request a table. If empty, the App only listens on Control, as with
	// RMR_RTG_SVC=4561.
	RouteManager string
	// Every is the time between two requests, 5 s if zero.
	Every time.Duration
	// Seed is the text of an optional initial table.
	Seed string
	// Queue limits the messages that wait for Receive, 4095 if zero, as in the library. Further ones are dropped.
	Queue int
	// Handle, if set, is called for each message, which is then not queued for Receive. It runs on the connection's
	// goroutine, and the message is valid only until Handle returns.
	Handle func(*App, *Received)
	// Keep limits the history to the latest Keep events and faults. If zero, all are kept.
	Keep int
	// SharePort sets SO_REUSEPORT, as the library always does. Other processes on the port then get some connections.
	SharePort bool
	// Within, if set, wraps every function that opens a socket, for example to run it in a network namespace.
	Within func(f func() error) error
	// Network, if not nil, replaces the machine's sockets, so that the App can run in
	// virtual time. SharePort has no effect then.
	Network Network
	// Limit is the maximum size of a received frame in bytes, 64 MiB if zero.
	Limit int
	// Forgiving makes the App keep acknowledging after an acknowledgement has failed, unlike the library. Use it in
	// tests that wait for acknowledgements while connections can close at any moment.
	Forgiving bool
	// NoDeltaAck applies updatert without acknowledging it, as the library does
	// before release 4.4.3.
	NoDeltaAck bool
}

// Network is an in-memory network, such as a *memnet.Network. Its connections must
// also have the AtEOF, Unread and WaitWritable methods of a *memnet.Conn.
type Network interface {
	Listen(network, address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.Listen = cmp.Or(c.Listen, "127.0.0.1:0")
	c.Control = cmp.Or(c.Control, "127.0.0.1:0")
	c.Address = cmp.Or(c.Address, addressOf(c.Listen))
	c.Name = cmp.Or(c.Name, c.Address)
	c.Every = cmp.Or(c.Every, 5*time.Second)
	c.Queue = cmp.Or(c.Queue, 4095)
	c.Limit = cmp.Or(c.Limit, 4*proto.DefaultLimit) // the library has no limit
	return c
}

// addressOf returns the IP address in a HOST:PORT, or 127.0.0.1 if it has no specific one.
func addressOf(listen string) string {
	host, _, _ := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
		return host
	}
	return "127.0.0.1"
}
