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

// badFor is how long an address is ranked last after a failed dial.
const badFor = 2 * time.Second

// Book maps node ids to socket addresses. It prefers what a node reported about itself, in a hello or through gossip,
// then the replicated state, then what other nodes reported. It is safe for concurrent use.
type Book struct {
	self string
	mu   sync.Mutex
	// These map node ids to addresses, in order of preference.
	direct, replicated, indirect map[string]string
	// bad maps addresses to the time of the last failure.
	bad map[string]time.Time
	// members holds the ids of the cluster's nodes, or is nil while this node's membership list may be out of date. If
	// it is set, All and Told ignore any other id.
	members map[string]bool
}

// NewBook returns the empty address book of a node.
func NewBook(self string) *Book {
	return &Book{
		self: self, bad: map[string]time.Time{},
		direct: map[string]string{}, replicated: map[string]string{}, indirect: map[string]string{},
	}
}

// Heard records the address that a node reports for itself.
func (b *Book) Heard(id, address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if id != b.self && address != "" {
		b.direct[id] = address
		delete(b.bad, address)
	}
}

// Told records addresses that another node passed on.
func (b *Book) Told(addresses map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, address := range addresses {
		if b.wanted(id) && address != "" && len(b.indirect) < 1024 {
			b.indirect[id] = address
		}
	}
}

// SetReplicated sets the addresses from the replicated state.
func (b *Book) SetReplicated(addresses map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.replicated = addresses
}

// wanted reports whether id may be another member. The caller holds b.mu.
func (b *Book) wanted(id string) bool {
	return id != b.self && (b.members == nil || b.members[id])
}

// SetMembers restricts the book to the given nodes, and forgets the addresses of others. nil lifts the restriction.
func (b *Book) SetMembers(members map[string]bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if members != nil {
		b.members = members
	}
	for _, book := range []map[string]string{b.direct, b.indirect} {
		maps.DeleteFunc(book, func(id, _ string) bool { return !b.wanted(id) })
	}
	b.members = members
}

// Failed records that an address could not be dialled.
func (b *Book) Failed(address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.bad) > 1024 {
		clear(b.bad)
	}
	b.bad[address] = time.Now()
}

// Worked records that an address could be dialled.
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
	for _, book := range []map[string]string{b.direct, b.replicated, b.indirect} {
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
	set, ids := map[string]bool{}, map[string]bool{}
	for _, book := range []map[string]string{b.direct, b.replicated, b.indirect} {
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
	if n, portErr := net.LookupPort("tcp", port); err != nil || portErr != nil || n == 0 || host == "" {
		return fmt.Errorf("address %q is not host:port", text)
	}
	return nil
}

// Of returns every known address of those nodes, sorted.
func (b *Book) Of(ids []string) (addresses []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, book := range []map[string]string{b.direct, b.replicated, b.indirect} {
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
