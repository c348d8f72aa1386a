package routing

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
)

// Health determines whether a member of a round-robin group may receive a message.
type Health uint8

const (
	// Alive members take turns.
	Alive Health = iota
	// Dead members get a message only if no member is alive.
	Dead
	// Barred members never get the message. An example is the sender's own endpoint.
	Barred
)

// Chooser picks group members in round-robin order. It keeps one counter for each group of each entry, outside the
// tables, so an entry keeps its position when other entries change. The zero value is ready to use, and it is safe for
// concurrent use.
type Chooser struct {
	turns sync.Map // *Entry to *turns
}

// turns counts the messages sent to each group of an entry.
type turns []atomic.Uint64

// Pick returns the next member of a group of e, or false if every member is barred. If health is not nil, it is called
// for each member. When all members are alive, the order matches RMR's: sequential, starting with the first. Pick
// allocates only for the first message of an entry.
func (c *Chooser) Pick(e *Entry, group int, health func(endpoint string) Health) (string, bool) {
	members := e.Groups[group]
	alive, dead := classify(members, health)
	if alive == 0 {
		alive = dead
	}
	switch n := bits.OnesCount64(alive); n {
	case 0:
		return "", false
	case 1:
		return members[bits.TrailingZeros64(alive)], true
	default:
		turn := c.next(e, group) % uint64(n)
		return members[nth(alive, int(turn))], true
	}
}

// classify returns bit masks of the alive and the dead members. No group has more than 64 members.
func classify(members []string, health func(string) Health) (alive, dead uint64) {
	if health == nil {
		return 1<<len(members) - 1, 0
	}
	for i, m := range members {
		switch health(m) {
		case Alive:
			alive |= 1 << i
		case Dead:
			dead |= 1 << i
		}
	}
	return alive, dead
}

// nth returns the position of the n-th set bit, counting from 0.
func nth(set uint64, n int) int {
	for range n {
		set &= set - 1
	}
	return bits.TrailingZeros64(set)
}

func (c *Chooser) next(e *Entry, group int) uint64 {
	v, ok := c.turns.Load(e)
	if !ok {
		t := make(turns, len(e.Groups))
		v, _ = c.turns.LoadOrStore(e, &t)
	}
	return (*v.(*turns))[group].Add(1) - 1
}

// Prune drops the counters of entries that are not in t. Call it when a new table is published. Its cost is linear in
// the number of entries that have counters.
func (c *Chooser) Prune(t *Table) {
	c.turns.Range(func(k, _ any) bool {
		if e := k.(*Entry); !slices.Contains(t.Entries(e.Key), e) {
			c.turns.Delete(e)
		}
		return true
	})
}
