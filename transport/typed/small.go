package typed

import "sync"

const (
	// Subscribers drift apart by what their sockets hold, so the ring of small results has room for more than that.
	smallBytes = 8 << 20
	smallSlots = 1 << 14

	// An event below tinyEvent bytes is converted faster than it is found.
	tinyEvent = 128
)

// smallCache converts a small event once for all of its subscribers. It is safe for concurrent use.
type smallCache struct {
	ring ring
	// converting has a lock for each event, by its hash. A subscriber waits for the result that another is producing.
	converting [256]sync.Mutex
}

// appendJSON converts an event, unless the cache has the result. It fails with ErrTooLarge above smallJSON.
func (c *smallCache) appendJSON(dst []byte, ev *event) ([]byte, error) {
	if len(ev.encaps) < tinyEvent {
		return ev.appendJSON(dst, smallJSON)
	}

	hash := ev.hash()
	lock := &c.converting[hash%uint64(len(c.converting))]
	lock.Lock()
	defer lock.Unlock()

	if e, found := c.ring.find(hash, ev); found {
		if out, found := c.ring.appendJSON(dst, &e, 0, e.json); found {
			return out, e.err
		}
	}

	out, err := ev.appendJSON(dst, smallJSON)
	c.ring.store(hash, ev, out[len(dst):], err)
	return out, err
}
