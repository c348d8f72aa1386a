package manager

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// rateLimiters limits the registrations per second of each client address.
type rateLimiters struct {
	rate int

	mu     sync.Mutex
	byAddr map[netip.Addr]*rate.Limiter
}

// reserve returns how long the next registration from a must wait. It allows a burst of one second's worth.
func (b *rateLimiters) reserve(a netip.Addr, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.byAddr) > 1000 { // a full limiter is the same as none
		maps.DeleteFunc(b.byAddr, func(_ netip.Addr, l *rate.Limiter) bool { return l.TokensAt(now) >= float64(b.rate) })
	}
	if b.byAddr == nil {
		b.byAddr = map[netip.Addr]*rate.Limiter{}
	}
	if b.byAddr[a] == nil {
		b.byAddr[a] = rate.NewLimiter(rate.Limit(b.rate), b.rate)
	}
	return b.byAddr[a].ReserveN(now, 1).DelayFrom(now)
}
