package discovery

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"
)

// badFor is how long an address that could not be dialled comes last.
const badFor = 2 * time.Second

// Book finds the socket address of a node id. What a node said of
// itself, directly or by gossip, counts most, then what the state says, then
// what others said. Safe for concurrent use.
type Book struct {
	self string
	mu   sync.Mutex
	// fresh, replicated and hearsay map node ids to addresses.
	fresh, replicated, hearsay map[string]string
	// bad maps addresses to the time of the last failure.
	bad map[string]time.Time
	// members are the ids of the cluster's nodes, nil while this node cannot be
	// sure of them. Other nodes are neither listed nor learnt from hearsay.
	members map[string]bool
}

// NewBook returns the empty address book of a node.
func NewBook(self string) *Book {
	return &Book{self: self, fresh: map[string]string{}, replicated: map[string]string{}, hearsay: map[string]string{}, bad: map[string]time.Time{}}
}

// Heard notes what a node says of itself.
func (b *Book) Heard(id, address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if id != b.self && address != "" {
		b.fresh[id] = address
		delete(b.bad, address)
	}
}

// Told notes what others say of nodes.
func (b *Book) Told(addresses map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, address := range addresses {
		if b.wanted(id) && address != "" && len(b.hearsay) < 1024 {
			b.hearsay[id] = address
		}
	}
}

// SetReplicated notes what the state says.
func (b *Book) SetReplicated(addresses map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.replicated = addresses
}

// wanted reports whether id may be another member. The caller holds b.mu.
func (b *Book) wanted(id string) bool {
	return id != b.self && (b.members == nil || b.members[id])
}

// SetMembers forgets all nodes but these. With nil, any node may be a member.
func (b *Book) SetMembers(members map[string]bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if members != nil {
		b.members = members
	}
	for _, book := range []map[string]string{b.fresh, b.hearsay} {
		maps.DeleteFunc(book, func(id, _ string) bool { return !b.wanted(id) })
	}
	b.members = members
}

// Failed notes that an address could not be dialled.
func (b *Book) Failed(address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.bad) > 1024 {
		clear(b.bad)
	}
	b.bad[address] = time.Now()
}

// Worked notes that an address could be dialled.
func (b *Book) Worked(address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.bad, address)
}

// Pick returns the best address of a node.
func (b *Book) Pick(id string) (string, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	best := ""
	var oldest time.Time
	for _, book := range []map[string]string{b.fresh, b.replicated, b.hearsay} {
		address, ok := book[id]
		if !ok {
			continue
		}
		at := b.bad[address]
		if time.Since(at) > badFor {
			return address, true
		}
		if best == "" || at.Before(oldest) {
			best, oldest = address, at
		}
	}
	return best, best != ""
}

// All returns every address known, sorted, and the best one of each node.
func (b *Book) All() (addresses []string, best map[string]string) {
	b.mu.Lock()
	set := map[string]bool{}
	ids := map[string]bool{}
	for _, book := range []map[string]string{b.fresh, b.replicated, b.hearsay} {
		for id, address := range book {
			if b.wanted(id) {
				set[address], ids[id] = true, true
			}
		}
	}
	b.mu.Unlock()
	best = map[string]string{}
	for id := range ids {
		if address, ok := b.Pick(id); ok {
			best[id] = address
		}
	}
	return slices.Sorted(maps.Keys(set)), best
}

// CheckAddress returns an error if text is not host:port.
func CheckAddress(text string) error {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return fmt.Errorf("address %q is not host:port", text)
	}
	if n, err := net.LookupPort("tcp", port); err != nil || n == 0 || host == "" {
		return fmt.Errorf("address %q is not host:port", text)
	}
	return nil
}

// Of returns every known address of those nodes, sorted.
func (b *Book) Of(ids []string) (addresses []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, book := range []map[string]string{b.fresh, b.replicated, b.hearsay} {
		for _, id := range ids {
			if address, ok := book[id]; ok && id != b.self {
				addresses = append(addresses, address)
			}
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// Sample returns n elements at random, or the list itself if it has no more.
func Sample(list []string, n int) []string {
	if len(list) <= n {
		return list
	}
	list = slices.Clone(list)
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list[:n]
}
