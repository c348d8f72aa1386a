package relay

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"floe/routing"
)

// RouteStats counts the messages routed by the entries for one message type and subscription id.
type RouteStats struct {
	MType, SubID int32
	// Messages counts each message once, however many copies were made. The count lasts as long as the table has such
	// an entry.
	Messages uint64
}

// routeCounts counts messages per route entry. When a new table replaces an entry, its count is kept under its key.
type routeCounts struct {
	entries sync.Map // *routing.Entry to *atomic.Uint64

	mu   sync.Mutex // serializes prune and list
	past map[routing.Key]uint64
}

func (c *routeCounts) add(e *routing.Entry) {
	n, known := c.entries.Load(e)
	if !known {
		n, _ = c.entries.LoadOrStore(e, new(atomic.Uint64))
	}
	n.(*atomic.Uint64).Add(1)
}

// prune moves the counts of entries that are no longer in the table to past, and deletes the keys that have no entries.
func (c *routeCounts) prune(t *routing.Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Range(func(k, v any) bool {
		e := k.(*routing.Entry)
		if slices.Contains(t.Entries(e.Key), e) {
			return true
		}
		c.entries.Delete(k)
		if c.past == nil {
			c.past = map[routing.Key]uint64{}
		}
		c.past[e.Key] += v.(*atomic.Uint64).Load()
		return true
	})
	for key := range c.past {
		if len(t.Entries(key)) == 0 {
			delete(c.past, key)
		}
	}
}

// list returns the counts of the routes that were used, sorted by type and subscription id.
func (c *routeCounts) list() []RouteStats {
	c.mu.Lock()
	defer c.mu.Unlock()
	by := map[routing.Key]uint64{}
	maps.Copy(by, c.past)
	c.entries.Range(func(k, v any) bool {
		by[k.(*routing.Entry).Key] += v.(*atomic.Uint64).Load()
		return true
	})
	out := make([]RouteStats, 0, len(by))
	for key, n := range by {
		out = append(out, RouteStats{key.MType, key.SubID, n})
	}
	slices.SortFunc(out, func(a, b RouteStats) int {
		return cmp.Or(cmp.Compare(a.MType, b.MType), cmp.Compare(a.SubID, b.SubID))
	})
	return out
}
