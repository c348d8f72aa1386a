package relay

import (
	"encoding/binary"
	"hash/maphash"
	"sync"

	"floe/transport/rmr/proto"
)

// replyTable maps a forwarded request to the inbound connection that it came from, so that a reply on the endpoint's
// connection can be passed back. It is a fixed-size hash table. A full bucket evicts its oldest entry.
type replyTable struct {
	seed   maphash.Seed
	shards [replyShards]replyShard
	size   uint64 // buckets per shard
	age    int64  // lifetime of an entry, in nanoseconds
}

const (
	replyShards = 16
	// bucketSlots is large enough that a bucket hardly ever overflows before a quarter of the table is in use.
	bucketSlots = 16
)

type replyShard struct {
	mu      sync.Mutex
	buckets [][bucketSlots]request // allocated on first use; the newest request of a bucket comes first
}

// request identifies a forwarded message that may get a reply. It holds ids instead of pointers, so that the garbage
// collector need not scan it and it keeps no closed connection alive.
type request struct {
	xid      [32]byte
	endpoint uint64 // endpoint id
	inbound  uint64 // connection id; 0 marks a free slot
	at       int64  // on Relay.clock
	call     byte
}

func newReplyTable(messages int, age int64) *replyTable {
	n := (messages + replyShards*bucketSlots - 1) / (replyShards * bucketSlots)
	return &replyTable{seed: maphash.MakeSeed(), size: uint64(max(1, n)), age: age}
}

func (m *replyTable) bucketOf(k *request) (*replyShard, uint64) {
	var key [41]byte
	copy(key[:], k.xid[:])
	binary.LittleEndian.PutUint64(key[32:], k.endpoint)
	key[40] = k.call
	sum := maphash.Bytes(m.seed, key[:])
	return &m.shards[sum%replyShards], sum / replyShards % m.size
}

func (a *request) matches(k *request) bool {
	return a.inbound != 0 && a.endpoint == k.endpoint && a.call == k.call && a.xid == k.xid
}

// put stores a request, replacing an earlier one with the same key.
func (m *replyTable) put(k *request) {
	s, at := m.bucketOf(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.buckets == nil {
		s.buckets = make([][bucketSlots]request, m.size)
	}
	b := &s.buckets[at]
	evicted := 0
	for evicted < len(b)-1 && !b[evicted].matches(k) {
		evicted++
	}
	copy(b[1:], b[:evicted])
	b[0] = *k
}

// find returns the id of the connection that a request came from, or 0 if it is unknown. The entry stays, since a
// request may get several replies.
func (m *replyTable) find(k *request, now int64) (inbound uint64) {
	s, at := m.bucketOf(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.buckets == nil {
		return 0
	}
	for i := range s.buckets[at] {
		if a := &s.buckets[at][i]; a.matches(k) && now-a.at <= m.age {
			return a.inbound
		}
	}
	return 0
}

// remember records that a reply to m may arrive on the endpoint's connection. Calls and messages without a source have
// their own table, so that they are not evicted by the many other messages, whose replies usually go straight to the
// source.
func (r *Relay) remember(endpoint, inbound uint64, m *proto.Message) {
	k := request{xid: m.XID, endpoint: endpoint, inbound: inbound, at: r.clock.Load(), call: m.CallID()}
	switch {
	case m.IsCall() || len(m.Src) == 0:
		r.calls.put(&k)
	case k.call != 0 || k.xid != [32]byte{}:
		r.others.put(&k)
	}
	// Any other message has no id that a reply could be matched by.
}

// requester returns the connection that a reply from an endpoint belongs to, or nil if it is unknown or closed.
func (r *Relay) requester(endpoint uint64, m *proto.Message) *inbound {
	k := request{xid: m.XID, endpoint: endpoint, call: m.CallID()}
	now := r.clock.Load()
	id := r.calls.find(&k, now)
	if id == 0 {
		id = r.others.find(&k, now)
	}
	if id == 0 || m.IsCall() {
		return nil
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.inbound[id]
}
