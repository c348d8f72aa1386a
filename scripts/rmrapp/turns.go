package rmrapp

import (
	"context"
	"net"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"floe/cluster/wake"
)

// turnSize is how much the library reads from one socket before it turns to the next.
const turnSize = 8192

// turns makes the connections that have a backlog after a pause read in rotation, as the library's one reader thread
// does. Left to the scheduler, one goroutine would often read all of its backlog first, which hides interleaving.
type turns struct {
	mu      sync.Mutex
	queue   []*conn // the first has the turn
	used    bool    // the first has made its read
	changed wake.Broadcast
}

// startTurns queues the connections that have unread data, oldest first.
func (p *port) startTurns() {
	t := &p.turns
	t.mu.Lock()
	defer t.mu.Unlock()
	queued := len(t.queue)
	p.each(func(c *conn) {
		if c.hasUnread() && !slices.Contains(t.queue, c) {
			t.queue = append(t.queue, c)
		}
	})
	slices.SortFunc(t.queue[queued:], func(a, b *conn) int { return a.number - b.number })
}

// next ends c's turn, and waits for its next one. It returns false if c has no backlog, and may read freely.
func (t *turns) next(ctx context.Context, c *conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for slices.Contains(t.queue, c) && ctx.Err() == nil {
		switch {
		case !c.hasUnread():
			t.remove(c)
		case t.queue[0] != c:
			changed := t.changed.Next()
			t.mu.Unlock()
			wake.On(ctx, changed)
			t.mu.Lock()
		case t.used:
			t.remove(c)
			t.queue = append(t.queue, c)
		default:
			t.used = true
			return true
		}
	}
	return false
}

func (t *turns) leave(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(c)
}

func (t *turns) remove(c *conn) {
	if i := slices.Index(t.queue, c); i >= 0 {
		t.queue, t.used = slices.Delete(t.queue, i, i+1), t.used && i > 0
		t.changed.Fire()
	}
}

// hasUnread reports whether data has arrived that the App has not read.
func (c *conn) hasUnread() (yes bool) {
	if m, ok := c.nc.(memoryConn); ok {
		return m.Unread() > 0
	}
	if raw, err := c.nc.(*net.TCPConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			n, _, _ := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK)
			yes = n > 0
		})
	}
	return yes
}
