package client

import (
	"container/list"
	"crypto/sha256"
	"hash/crc32"
	"strconv"
	"strings"
	"sync"
	"time"

	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
)

// Context keys of a forward request between floe clusters. They identify the sender and the request's sequence number,
// and stay the same when the request is retried.
const (
	KeyOrigin   = linkkey.Origin
	KeySequence = linkkey.Sequence
)

// appendDedupeContext appends a context in the order of its keys. An after of 0 and an empty cluster are left out.
func appendDedupeContext(dst []byte, origin string, seq, after uint64, cluster string) proto.Context {
	count := len(dst)
	dst = proto.AppendSize(dst, 2)
	if after != 0 {
		dst[count]++
		dst = appendNumber(proto.AppendString(dst, linkkey.After), after)
	}
	if cluster != "" {
		dst[count]++
		dst = proto.AppendString(proto.AppendString(dst, linkkey.Cluster), cluster)
	}
	dst = proto.AppendString(proto.AppendString(dst, KeyOrigin), origin)
	return appendNumber(proto.AppendString(dst, KeySequence), seq)
}

func appendNumber(dst []byte, n uint64) []byte {
	return proto.AppendString(dst, strconv.AppendUint(make([]byte, 0, 20), n, 10))
}

// defaultOrigins limits a Dedupe to about 50 MB. Each link of each sending node is an origin.
const defaultOrigins = 1 << 18

// originKey is a hash of an origin, so that the size of an entry does not depend on the sender.
type originKey [16]byte

// dedupeWindow is the number of recent sequence numbers that are tracked for each origin.
const dedupeWindow = 64

// Dedupe detects duplicate forward requests. It tracks the last 64 sequence numbers for each of a limited number of
// origins, and evicts the least recently used origin. It is safe for concurrent use.
type Dedupe struct {
	mu      sync.Mutex
	max     int
	origins map[originKey]*list.Element
	recent  *list.List // *window values, most recently used first
}

type window struct {
	origin  originKey
	node    uint32 // a checksum of the id of the sending node
	used    time.Time
	highest uint64
	seen    uint64 // bit n is set if highest-n was seen
}

// NewDedupe returns a Dedupe that tracks up to the given number of origins, or 262,144 if that is 0.
func NewDedupe(origins int) *Dedupe {
	if origins <= 0 {
		origins = defaultOrigins
	}
	return &Dedupe{max: origins, origins: make(map[originKey]*list.Element), recent: list.New()}
}

// Repeated records a forward request by its context and reports whether it is a duplicate. A request without an origin
// and a sequence number is never a duplicate.
func (d *Dedupe) Repeated(context proto.Context) bool {
	origin, found := context.Lookup(KeyOrigin)
	if !found || len(origin) == 0 || len(origin) > maxOrigin {
		return false
	}
	text, _ := context.Lookup(KeySequence)
	seq, err := strconv.ParseUint(string(text), 10, 64)
	return err == nil && d.Seen(string(origin), seq)
}

// InOrder reports false for a forward request that names a predecessor which was not recorded.
func (d *Dedupe) InOrder(context proto.Context) bool {
	text, found := context.Lookup(linkkey.After)
	if !found {
		return true
	}
	after, err := strconv.ParseUint(string(text), 10, 64)
	origin, _ := context.Lookup(KeyOrigin)
	sum := sha256.Sum256(origin)
	d.mu.Lock()
	defer d.mu.Unlock()
	e, known := d.origins[originKey(sum[:])]
	return err == nil && known && e.Value.(*window).has(after)
}

// maxOrigin is the maximum length in bytes of a tracked origin.
const maxOrigin = 512

// Seen records seq for origin and reports whether it was seen before. Numbers older than the window count as seen.
func (d *Dedupe) Seen(origin string, seq uint64) bool {
	sum := sha256.Sum256([]byte(origin))
	key := originKey(sum[:])
	d.mu.Lock()
	defer d.mu.Unlock()
	e, known := d.origins[key]
	if !known {
		node, _, _ := strings.Cut(origin, "/")
		d.add(&window{origin: key, node: crc32.ChecksumIEEE([]byte(node)), used: time.Now(), highest: seq, seen: 1})
		return false
	}
	d.recent.MoveToFront(e)
	w := e.Value.(*window)
	w.used = time.Now()
	return w.record(seq)
}

// Idle returns how long ago the last forward request from the node with the given id arrived.
func (d *Dedupe) Idle(node string) (idle time.Duration, received bool) {
	sum := crc32.ChecksumIEEE([]byte(node))
	d.mu.Lock()
	defer d.mu.Unlock()
	for e := d.recent.Front(); e != nil; e = e.Next() {
		if w := e.Value.(*window); w.node == sum {
			return time.Since(w.used), true
		}
	}
	return 0, false
}

func (d *Dedupe) add(w *window) {
	d.origins[w.origin] = d.recent.PushFront(w)
	if d.recent.Len() > d.max {
		oldest := d.recent.Remove(d.recent.Back()).(*window)
		delete(d.origins, oldest.origin)
	}
}

func (w *window) has(seq uint64) bool {
	if seq > w.highest {
		return false
	}
	back := w.highest - seq
	return back >= dedupeWindow || w.seen&(1<<back) != 0
}

func (w *window) record(seq uint64) (seen bool) {
	if w.has(seq) {
		return true
	}
	if seq > w.highest {
		w.seen <<= seq - w.highest
		w.highest = seq
	}
	w.seen |= 1 << (w.highest - seq)
	return false
}
