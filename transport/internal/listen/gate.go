// Package listen is what all TCP listeners share: the accept loop, connection
// limits, counters and rate-limited logging.
package listen

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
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
	max, perAddress int

	mu    sync.Mutex
	from  map[netip.Addr]int
	stats Stats
}

// NewGate returns a gate whose log lines carry the given fields.
func NewGate(max, perAddress int, log hclog.Logger, fields ...any) *Gate {
	return &Gate{Log: Log[netip.Addr]{Logger: log, Fields: fields}, max: max, perAddress: perAddress, from: map[netip.Addr]int{}}
}

// Serve passes each admitted connection to handle, which must not block and must
// see to its Release. It backs off after errors such as EMFILE, and returns when
// the listener is closed, or with nil if done closes while it backs off.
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
		_ = c.Close() // never used
	}
	return err == nil
}

func (g *Gate) take(ip netip.Addr) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stats.Open >= g.max {
		return fmt.Errorf("the listener has %d connections", g.max)
	}
	if ip.IsValid() && !ip.IsLoopback() && g.from[ip] >= g.perAddress {
		return fmt.Errorf("the address has %d connections", g.perAddress)
	}
	g.from[ip]++
	g.stats.Open++
	g.stats.Accepted++
	return nil
}

// Release is called once for each admitted connection, when it has ended.
func (g *Gate) Release(c net.Conn) {
	ip := IP(c)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stats.Open--
	if g.from[ip]--; g.from[ip] == 0 {
		delete(g.from, ip)
	}
}

// BadInput logs and counts a connection that is closed for what it sent.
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

// IP returns a connection's remote address; the zero value if it has none.
func IP(c net.Conn) netip.Addr {
	a, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	return a.Addr().Unmap()
}
