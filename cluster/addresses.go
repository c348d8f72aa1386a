package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/raftnet"
)

// badFor is how long an address that could not be dialled comes last.
const badFor = 2 * time.Second

// addressBook finds the socket address of a node id. What a node said of
// itself, directly or by gossip, counts most, then what the state says, then
// what others said. Safe for concurrent use.
type addressBook struct {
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

func newAddressBook(self string) *addressBook {
	return &addressBook{self: self, fresh: map[string]string{}, replicated: map[string]string{}, hearsay: map[string]string{}, bad: map[string]time.Time{}}
}

// heard notes what a node says of itself.
func (b *addressBook) heard(id, address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if id != b.self && address != "" {
		b.fresh[id] = address
		delete(b.bad, address)
	}
}

// told notes what others say of nodes.
func (b *addressBook) told(addresses map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, address := range addresses {
		if b.wanted(id) && address != "" && len(b.hearsay) < 1024 {
			b.hearsay[id] = address
		}
	}
}

// setReplicated notes what the state says.
func (b *addressBook) setReplicated(addresses map[string]string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.replicated = addresses
}

// wanted reports whether id may be another member. The caller holds b.mu.
func (b *addressBook) wanted(id string) bool {
	return id != b.self && (b.members == nil || b.members[id])
}

// setMembers forgets all nodes but these. With nil, any node may be a member.
func (b *addressBook) setMembers(members map[string]bool) {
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

// failed notes that an address could not be dialled.
func (b *addressBook) failed(address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.bad) > 1024 {
		clear(b.bad)
	}
	b.bad[address] = time.Now()
}

// worked notes that an address could be dialled.
func (b *addressBook) worked(address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.bad, address)
}

// pick returns the best address of a node.
func (b *addressBook) pick(id string) (string, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	best := ""
	var failed time.Time
	for _, book := range []map[string]string{b.fresh, b.replicated, b.hearsay} {
		address, ok := book[id]
		if !ok {
			continue
		}
		at := b.bad[address]
		if time.Since(at) > badFor {
			return address, true
		}
		if best == "" || at.Before(failed) {
			best, failed = address, at
		}
	}
	return best, best != ""
}

// all returns every address known, sorted, and the best one of each node.
func (b *addressBook) all() (addresses []string, best map[string]string) {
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
		if address, ok := b.pick(id); ok {
			best[id] = address
		}
	}
	return slices.Sorted(maps.Keys(set)), best
}

// ServerAddr is raft's question: its own address stays its id, that of another
// is id@host:port, so that two nodes never share a connection of Raft's pool.
func (b *addressBook) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == b.self {
		return raft.ServerAddress(id), nil
	}
	if address, ok := b.pick(raftnet.NodeID(string(id))); ok {
		return raft.ServerAddress(string(id) + "@" + address), nil
	}
	return raft.ServerAddress(id), nil // dialling an id fails in words
}

// forgetFormerMembers limits the address book to the members while this node
// follows a leader. Without one it may have missed joins, and needs any address.
func (h *half) forgetFormerMembers(ctx context.Context) {
	n := h.n
	defer n.book.setMembers(nil)
	for pause(ctx, 10*time.Millisecond) { // one look for many changes
		changed, poked, elected := n.Changed(), n.poke.next(), n.leaders.changed.next()
		var members map[string]bool
		if leader := n.LeaderID(); leader != "" && h.caughtUp.Load() {
			members = map[string]bool{leader: true}
			for _, s := range h.servers() {
				members[string(s.ID)] = true
			}
		}
		n.book.setMembers(members)
		select {
		case <-changed:
		case <-poked:
		case <-elected:
		case <-ctx.Done():
		}
	}
}
