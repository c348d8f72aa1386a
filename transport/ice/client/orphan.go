package client

import (
	"net/netip"
	"time"
)

// orphan is a connection that the last stop closed while the subscriber may
// have had events left to read. The kernel goes on delivering those, and events
// on a new connection would overtake them.
type orphan struct{ Local, Remote netip.AddrPort }

func orphanOf(c *conn) (o orphan) {
	o.Local, _ = netip.ParseAddrPort(c.raw.LocalAddr().String()) // the zero value never lingers
	o.Remote, _ = netip.ParseAddrPort(c.raw.RemoteAddr().String())
	return o
}

// awaitOrphan waits until the subscriber has read the orphan to its end and
// closed it, or the kernel has given it up, which it does within minutes.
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
