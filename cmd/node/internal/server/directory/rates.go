package directory

import (
	"context"
	"math"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/transport/clients"
)

// The shortest and the longest period over which rates are measured.
const (
	minPeriod = 500 * time.Millisecond
	maxPeriod = 15 * time.Second
)

// rates holds events per second, or in a sample totals, for the clients that have any.
type rates map[clients.ID]struct{ published, delivered float64 }

// meter derives rates from the counters that it sampled for an earlier request. It does nothing between requests, so
// the first of a series has to wait for minPeriod. The zero value is ready for use.
type meter struct {
	mu      sync.Mutex
	sample  rates // nil if there was no request within maxPeriod
	sampled time.Time
	latest  rates // nil until there is a second sample
	expiry  *time.Timer
}

// measure returns the current rates, or nil if ctx is done before they are known.
func (m *meter) measure(ctx context.Context, all func() []clients.Client) rates {
	for ctx.Err() == nil {
		measured, wait := m.update(all)
		if measured != nil {
			return measured
		}
		wake.After(ctx, wait)
	}
	return nil
}

// update takes a sample if one is due. It returns the latest rates, and the time until the next sample is due.
func (m *meter) update(all func() []clients.Client) (rates, time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	period := now.Sub(m.sampled)
	if period < minPeriod {
		return m.latest, minPeriod - period
	}
	sample := rates{}
	for _, c := range all() {
		if u := c.Usage(); u.Published+u.Delivered > 0 {
			sample[c.ID()] = struct{ published, delivered float64 }{float64(u.Published), float64(u.Delivered)}
		}
	}
	if m.sample != nil {
		perSecond := func(n float64) float64 { return math.Round(max(n, 0)/period.Seconds()*100) / 100 }
		m.latest = rates{}
		for id, r := range sample {
			if before := m.sample[id]; r != before {
				r.published, r.delivered = perSecond(r.published-before.published), perSecond(r.delivered-before.delivered)
				m.latest[id] = r
			}
		}
		m.expiry.Stop()
	}
	m.sample, m.sampled, m.expiry = sample, now, time.AfterFunc(maxPeriod, m.forget)
	return m.latest, minPeriod
}

// forget frees a sample that is too old to be used.
func (m *meter) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.sampled) >= maxPeriod {
		m.sample, m.latest = nil, nil
	}
}
