package reach

import (
	"context"
	"io"
	"net"
	"time"
)

// Repeated probes fill the listen backlog of a paused process, which then looks like a dead host. An open connection tells
// the two apart, because the kernel answers its keep-alives.

// keepAlive ends a held connection after 4 s of silence. The RMR library gives up its own after 6 s, and only then blocks.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 3}

// hold replaces the addresses to hold a connection to, and returns those that have none.
func (o *Observer) hold(addresses []string) (unconnected []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	held := make(map[string]net.Conn, len(addresses))
	for _, address := range addresses {
		held[address] = o.held[address]
		if held[address] == nil {
			unconnected = append(unconnected, address)
		}
	}
	for address, conn := range o.held {
		if conn != held[address] {
			_ = conn.Close()
		}
	}
	o.held = held
	return unconnected
}

// keepOrClose keeps the connection of a probe, until it fails or ctx is done, if its address needs one.
func (o *Observer) keepOrClose(ctx context.Context, address string, conn net.Conn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if current, wanted := o.held[address]; !wanted || current != nil {
		_ = conn.Close()
		return
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(keepAlive) // it fails only on a broken connection, which the read notices
	}
	o.held[address] = conn
	go func() {
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		defer stop()
		_, _ = io.Copy(io.Discard, conn)
		o.release(address, conn)
	}()
}

func (o *Observer) release(address string, conn net.Conn) {
	_ = conn.Close()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.held[address] == conn {
		o.held[address] = nil
	}
}
