package workload

import (
	"fmt"
	"math/rand/v2"
	"sync"
)

// pool holds the topics and links that the clients of the graph workload share. It is safe for concurrent use.
type pool struct {
	mu     sync.Mutex
	count  int
	topics []string        // acknowledged topics that no client has tried to destroy
	links  []string        // acknowledged links that no client has tried to remove
	tried  map[string]bool // links that a client has tried to create
	used   [slots]int      // operations on each contended topic
}

const (
	// slots is how many topics are contended at a time.
	slots = 8
	// perSlot is the number of operations after which a contended topic is replaced by a new one. It keeps each topic's
	// history short enough to check.
	perSlot = 80
	// stableTopics is how many topics have contended links.
	stableTopics = 6
)

func newPool() *pool { return &pool{tried: map[string]bool{}} }

// fresh returns an unused name.
func (p *pool) fresh(prefix string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count++
	return fmt.Sprintf("%s-%d", prefix, p.count)
}

func (p *pool) addTopic(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.topics = append(p.topics, name)
}

func (p *pool) addLink(key string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.links = append(p.links, key)
}

// topic returns a random topic, or false if the pool has none.
func (p *pool) topic(r *rand.Rand) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.topics) == 0 {
		return "", false
	}
	return p.topics[r.IntN(len(p.topics))], true
}

// takeTopic removes a random topic from the pool and returns it.
func (p *pool) takeTopic(r *rand.Rand) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return take(&p.topics, r)
}

// takeLink removes a random link from the pool and returns it.
func (p *pool) takeLink(r *rand.Rand) (string, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return take(&p.links, r)
}

func take(from *[]string, r *rand.Rand) (string, bool) {
	all := *from
	if len(all) == 0 {
		return "", false
	}
	i := r.IntN(len(all))
	chosen := all[i]
	all[i] = all[len(all)-1]
	*from = all[:len(all)-1]
	return chosen, true
}

// newPair picks two random topics, and reports whether this is the first attempt to link them.
func (p *pool) newPair(r *rand.Rand) (from, to string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.topics) == 0 {
		return "", "", false
	}
	from, to = p.topics[r.IntN(len(p.topics))], p.topics[r.IntN(len(p.topics))]
	return from, to, p.claim(from + ">" + to)
}

// first marks a link as tried, and reports whether this is the first attempt.
func (p *pool) first(key string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.claim(key)
}

func (p *pool) claim(key string) bool {
	tried := p.tried[key]
	p.tried[key] = true
	return !tried
}

// contended returns the name of a topic that several clients create and destroy.
func (p *pool) contended(r *rand.Rand) string {
	slot := r.IntN(slots)
	p.mu.Lock()
	defer p.mu.Unlock()
	generation := p.used[slot] / perSlot
	p.used[slot]++
	return fmt.Sprintf("contended-%d-%d", slot, generation)
}

func stableTopic(n int) string { return fmt.Sprintf("stable-%d", n) }
