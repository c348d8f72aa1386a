package manager

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// buckets hand out turns to client addresses, so many a second to each.
type buckets struct {
	rate int

	mu sync.Mutex
	by map[netip.Addr]*rate.Limiter
}

// take returns how long an address has to wait for its turn. A second's worth of
// turns is had without waiting.
func (b *buckets) take(a netip.Addr, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.by) > 1000 { // a full limiter is the same as none
		maps.DeleteFunc(b.by, func(_ netip.Addr, l *rate.Limiter) bool { return l.TokensAt(now) >= float64(b.rate) })
	}
	if b.by == nil {
		b.by = map[netip.Addr]*rate.Limiter{}
	}
	if b.by[a] == nil {
		b.by[a] = rate.NewLimiter(rate.Limit(b.rate), b.rate)
	}
	return b.by[a].ReserveN(now, 1).DelayFrom(now)
}
