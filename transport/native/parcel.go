package native

import (
	"encoding/binary"
	"iter"
	"math"
	"sync"

	"floe/transport/delivery"
)

const (
	// parcelBytes is the size at which a parcel is full.
	parcelBytes = 16 << 10
	// maxParceled limits the size of a bundle in a parcel. Copying more would cost what the parcel saves.
	maxParceled = 2 << 10
	// parcelTag is the queue tag of a parcel. No topic id and no slot reaches it.
	parcelTag = math.MaxInt64
	// parcelHead precedes each bundle of a parcel: its tag (8 bytes), its number of messages (4) and its length (4).
	parcelHead = 16
)

// parcel collects small bundles that are for one queue alone, so that they take one entry of that queue together. Messages
// that alternate between subjects would otherwise take an entry each. A parcel never leaves its node.
type parcel struct {
	data     []byte
	bundles  int
	messages int
	since    int64 // when the first bundle was added; see Budget.Now
}

var parcels = sync.Pool{New: func() any { return new(parcel) }}

// newParcel returns an empty parcel, which the caller must seal.
func newParcel(now int64) *parcel {
	p := parcels.Get().(*parcel)
	*p = parcel{data: p.data[:0], since: now}
	return p
}

// add appends a bundle of msgs.
func (p *parcel) add(tag uint64, e *envelope, msgs []Msg) {
	b := binary.BigEndian.AppendUint64(p.data, tag)
	b = binary.BigEndian.AppendUint32(b, uint32(len(msgs)))
	b = binary.BigEndian.AppendUint32(b, uint32(e.bundleSize(msgs)))
	p.data = e.appendBundle(b, msgs)
	p.bundles++
	p.messages += len(msgs)
}

func (p *parcel) isFull() bool { return len(p.data) >= parcelBytes }

// seal ends the use of p, and returns its queue entry, which the caller must release. A single bundle is returned as itself.
func (p *parcel) seal() (entry *delivery.Event, tag uint64) {
	defer parcels.Put(p)
	data, tag := p.data, uint64(parcelTag)
	if p.bundles == 1 {
		data, tag = p.data[parcelHead:], binary.BigEndian.Uint64(p.data)
	}
	entry = delivery.BorrowBundle(p.messages, len(data))
	entry.Tail = append(entry.Tail, data...)
	return entry, tag
}

// content is one event or bundle of a queue entry.
type content struct {
	tag   uint64
	count int
	data  []byte
}

// contentsOf yields the bundles of a parcel, or else the entry itself.
func contentsOf(entry *delivery.Event, tag uint64) iter.Seq[content] {
	return func(yield func(content) bool) {
		if tag != parcelTag {
			yield(content{tag, entry.Count(), entry.Tail})
			return
		}
		for b := entry.Tail; len(b) > 0; {
			end := parcelHead + int(binary.BigEndian.Uint32(b[12:]))
			if !yield(content{binary.BigEndian.Uint64(b), int(binary.BigEndian.Uint32(b[8:])), b[parcelHead:end]}) {
				return
			}
			b = b[end:]
		}
	}
}

// mayParcel reports whether a bundle for s alone may join a parcel. Only the readers of clients and inlets call sealParcels.
// Queue limits need small entries, and a bundle that may have to be held (see [Client.hold]) must stay apart.
func (r *router) mayParcel(s *subscription, size int) bool {
	if size > maxParceled || r.native.bundles.Load().urgent {
		return false
	}
	if r.from == nil {
		return r.inlet != nil
	}
	return s.outlet == nil || r.from.subscribed == 0
}

// giveInParcel is like give, for the messages that mayParcel has admitted.
func (r *router) giveInParcel(s *subscription, e *envelope, msgs []Msg, now int64) int {
	if s.client != nil {
		took := s.client.put(s, r, msgs, packing{inParcel: true}, now)
		r.reached = r.reached || took > 0
		return took
	}
	queued, full, ok := s.outlet.putInParcel(s, r, e, msgs, now)
	if !ok {
		return 0
	}
	r.pacer.note(s.pressure(queued, now))
	r.reached = true
	if full != nil {
		r.release(full)
	}
	return len(msgs)
}

// sealParcels ends a read. The budget does not count an open parcel, so none may wait for a slow reader.
func (r *router) sealParcels() {
	for _, q := range r.unsealed {
		q.mu.Lock()
		entry := q.seal()
		q.mu.Unlock()
		if entry != nil {
			r.release(entry)
		}
	}
	clear(r.unsealed)
	r.unsealed = r.unsealed[:0]
}
