package backlog

import (
	"slices"
	"time"
)

// SetMaxAge makes [Cursor.Take] and [Cursor.Expire] drop the events that have waited for longer. 0 means no limit.
func (c *Cursor) SetMaxAge(d time.Duration) {
	defer c.lock().mu.Unlock()
	c.maxAge = d
}

// Expire drops the first events while they are too old. If it has to read them, [Reader.Changed] follows.
func (c *Cursor) Expire() {
	defer c.lock().mu.Unlock()
	c.expire()
}

func (c *Cursor) expire() {
	if c.maxAge == 0 || c.closed {
		return
	}
	cutoff := c.log.store.Now() - int64(c.maxAge)
	old := slices.IndexFunc(c.head, func(e Entry) bool { return e.At >= cutoff })
	if old < 0 {
		old = len(c.head)
	}
	c.dropHead(0, old)
	c.expired += uint64(old)
	for {
		p := c.front()
		s, run := p.next()
		if s == nil || min(p.main.oldest(), p.own.oldest()) >= cutoff {
			return
		}
		if run == 0 || s.front() == nil {
			c.readAhead()
			return
		}
		n := min(run, s.countBefore(cutoff))
		if n == 0 {
			return
		}
		c.countDrops(n)
		c.drop(n)
		c.expired += uint64(n)
	}
}

// countBefore returns how many of the first events arrived before a time, as far as they need no reading.
func (s *span) countBefore(at int64) (n int64) {
	if !s.inMemory() {
		for n < int64(len(s.cache)) && s.cache[n].At < at {
			n++
		}
		return n
	}
	for p, t := s.at, s.tape; p.Events < t.end.Events && t.slot(p).At < at; n++ {
		p = p.Add(t.slot(p).Event.size())
	}
	return n
}
