package http

import (
	"context"
	"net"
	"time"

	"floe/cluster/wake"
	"floe/transport/internal/tcpinfo"
	"floe/transport/socket"
)

// An event stream's backlog ends with its connection, so a slow reader must not be taken for a frozen one. A blocked write
// continues only once a third of the socket's buffer is free, which can be megabytes. The socket's count of unacknowledged
// bytes shows progress sooner.

const (
	// readerPatience is how long the reader of an event stream may show no progress. TCP hides that of a slow one for minutes.
	readerPatience = 10 * time.Minute
	readerCheck    = 30 * time.Second
)

// bearWithSlowReader renews the write deadline whenever the client's host takes data from nc, until ctx is done. The remaining
// writes then get the usual time.
func (l *lineWriter) bearWithSlowReader(ctx context.Context, nc net.Conn) {
	l.setPatience(readerPatience)
	defer l.setPatience(bodyTimeout)

	if tcp := socket.TCP(nc); tcp != nil {
		nc = tcp
	}
	last := 0
	for wake.After(ctx, readerCheck) {
		if unacked, err := tcpinfo.Of(nc).Unacked(); err == nil && unacked != last {
			last = unacked
			l.setDeadline()
		}
	}
}

func (l *lineWriter) setPatience(d time.Duration) {
	l.mu.Lock()
	l.patience = d
	l.mu.Unlock()
	l.setDeadline()
}
