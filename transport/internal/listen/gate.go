// Package listen provides the accept loop, connection limits, counters and rate-limited logging that all TCP listeners
// share. Start with [Gate.Serve].
package listen

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/transport/seldom"
)

// Default limits of a listener. Loopback addresses are exempt from PerAddress.
const (
	MaxConns   = 4096
	PerAddress = 256
)

// Stats are a Gate's counters.
type Stats struct {
	Open                                      int
	Accepted, Refused, BadInput, AcceptErrors uint64
}

// Gate limits and counts the connections of a listener. It does not wrap them,
// so callers keep direct access to the socket. It is safe for concurrent use.
type Gate struct {
	Log[netip.Addr]
	// Refuse, if set, takes over each connection that is over a limit. It must not block, and must close the connection.
	Refuse func(net.Conn)

	*limits
	stats Stats // guarded by mu
}

// limits holds the connection limits that a gate shares with its siblings.
type limits struct {
	mu              sync.Mutex
	max, perAddress int
	open            int
	from            map[netip.Addr]int
}

// NewGate returns a gate whose log lines carry the given fields.
func NewGate(max, perAddress int, log hclog.Logger, fields ...any) *Gate {
	g := &Gate{limits: &limits{max: max, perAddress: perAddress, from: map[netip.Addr]int{}}}
	g.Logger, g.Fields = log, fields
	return g
}

// Sibling returns a gate with its own counters and log fields, whose connections count towards the limits of g.
func (g *Gate) Sibling(fields ...any) *Gate {
	sibling := &Gate{limits: g.limits}
	sibling.Logger = g.Logger
	sibling.Fields = fields
	return sibling
}

// SetLimits changes the limits for later connections. 0 leaves a limit unchanged.
func (g *Gate) SetLimits(max, perAddress int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.max, g.perAddress = cmp.Or(max, g.max), cmp.Or(perAddress, g.perAddress)
}

// Serve passes each admitted connection to handle, which must not block and must arrange for Release to be called.
// Serve backs off after errors such as EMFILE. It returns when the listener is closed, or with nil if done is closed
// during a backoff.
func (g *Gate) Serve(done <-chan struct{}, accept func() (net.Conn, error), handle func(net.Conn)) error {
	backoff := wake.Backoff{Min: 5 * time.Millisecond, Max: time.Second}
	for {
		c, err := accept()
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		if err == nil {
			backoff.Reset()
			admitted := g.Admit(c)
			if admitted {
				handle(c)
			}
			continue
		}
		pause := backoff.Next()
		g.count(&g.stats.AcceptErrors)
		g.Warn("accept failed, trying again", "error", err, "pause", pause)
		select {
		case <-done:
			return nil
		case <-time.After(pause):
		}
	}
}

// Admit counts a connection as open, or closes it if it is over a limit.
func (g *Gate) Admit(c net.Conn) bool {
	err := g.take(IP(c))
	if err != nil {
		g.count(&g.stats.Refused)
		g.WarnOf(IP(c), "connection refused", "peer", c.RemoteAddr(), "reason", err)
		if g.Refuse != nil {
			g.Refuse(c)
		} else {
			_ = c.Close()
		}
	}
	return err == nil
}

func (g *Gate) take(ip netip.Addr) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open >= g.max {
		return fmt.Errorf("the listener has %d connections", g.max)
	}
	if ip.IsValid() && !ip.IsLoopback() && g.from[ip] >= g.perAddress {
		return fmt.Errorf("the address has %d connections", g.perAddress)
	}
	g.from[ip]++
	g.open++
	g.stats.Open++
	g.stats.Accepted++
	return nil
}

// Release must be called once for each admitted connection, after it is closed.
func (g *Gate) Release(c net.Conn) {
	ip := IP(c)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.open--
	g.stats.Open--
	g.from[ip]--
	if g.from[ip] == 0 {
		delete(g.from, ip)
	}
}

// BadInput logs and counts a connection that is closed because it sent invalid input.
func (g *Gate) BadInput(peer, reason any) {
	g.Warn("bad input, connection closed", "peer", peer, "reason", reason)
	g.count(&g.stats.BadInput)
}

func (g *Gate) count(counter *uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	*counter++
}

// Stats returns the counters.
func (g *Gate) Stats() Stats {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.stats
}

// IP returns a connection's remote address, or the zero value if it has none.
func IP(c net.Conn) netip.Addr {
	a, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	return a.Addr().Unmap()
}

// Log rate-limits warnings that clients can cause. W identifies a client.
// Messages must be constants. It is safe for concurrent use.
type Log[W comparable] struct {
	seldom.Lines[W]
	Logger hclog.Logger
	Fields []any // added to every line
}

// Warn logs a message unless it was logged recently.
func (l *Log[W]) Warn(message string, pairs ...any) { l.WarnOf(*new(W), message, pairs...) }

// WarnOf logs a message unless it was logged recently about the same client.
func (l *Log[W]) WarnOf(client W, message string, pairs ...any) {
	if withheld, ok := l.May(message, client, time.Now()); ok {
		l.Write(withheld, message, pairs...)
	}
}

// Write logs a line that May allowed, so that a hot path builds the pairs only when they are logged.
func (l *Log[W]) Write(withheld int, message string, pairs ...any) {
	l.Logger.Warn(message, slices.Concat(pairs, l.Fields, []any{"suppressed", withheld})...)
}
