package client

import (
	"net/netip"
	"time"
)

// orphan identifies a connection that was closed at the last shutdown, when the subscriber may not have read all of its
// events. The kernel keeps delivering those, and events on a new connection would overtake them.
type orphan struct{ Local, Remote netip.AddrPort }

func orphanOf(c *conn) (o orphan) {
	o.Local, _ = netip.ParseAddrPort(c.raw.LocalAddr().String()) // awaitOrphan ignores the zero value
	o.Remote, _ = netip.ParseAddrPort(c.raw.RemoteAddr().String())
	return o
}

// awaitOrphan waits until the subscriber has drained and closed the orphaned connection, or until the kernel times it
// out, which takes a few minutes at most.
func (l *line) awaitOrphan() {
	l.mu.Lock()
	o := l.orphan
	l.mu.Unlock()
	for o.Local.IsValid() && o.lingers() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-l.client.ctx.Done():
			return
		}
	}
}
