package topics

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"sync"
)

// Digest is the sum of the hashes of a set of records. It does not depend on their order, so it can be updated
// incrementally, and nodes with equal content have equal digests.
type Digest [2]uint64

// Add returns the sum of two digests.
func (d Digest) Add(e Digest) Digest { return d.add(e) }

// String returns the digest as 32 hexadecimal digits.
func (d Digest) String() string { return fmt.Sprintf("%016x%016x", d[0], d[1]) }

func (d Digest) add(e Digest) Digest { return Digest{d[0] + e[0], d[1] + e[1]} }
func (d Digest) sub(e Digest) Digest { return Digest{d[0] - e[0], d[1] - e[1]} }

// Digest returns the digest of all topics, links and subscriptions.
func (g *Graph) Digest() Digest { return g.digest }

func hashTopic(t *Topic) Digest {
	return Hash("topic", func(w *RecordWriter) { w.Uint(uint64(t.ID)); w.Text(t.Name) })
}

func hashLink(from *Topic, l Link) Digest {
	return Hash("link", func(w *RecordWriter) {
		w.Uint(uint64(from.ID))
		w.Uint(uint64(l.To))
		w.Uint(uint64(uint32(l.Cost)))
		if l.Remote != nil {
			w.identity(l.Remote.Identity)
			w.Text(string(l.Remote.Proxy))
			w.Text(l.Remote.Cluster)
			w.Uint(uint64(l.Remote.Topic))
			w.messages(l.Remote.Messages)
		}
	})
}

func hashSubscription(t *Topic, s *Subscription) Digest {
	return Hash("subscription", func(w *RecordWriter) {
		w.Uint(uint64(t.ID))
		w.identity(s.Identity)
		w.Text(string(s.Proxy))
		for _, q := range s.QoS {
			w.Text(q.Key)
			w.Text(q.Value)
		}
		if s.Group != "" { // other subscriptions have the same digest as in older releases
			w.Text(s.Group)
		}
		if s.Prefetch != 0 { // and so do groups without a prefetch
			w.Uint(uint64(s.Prefetch))
		}
	})
}

// RecordWriter collects the fields of one record for [Hash]. Text is length-prefixed, so that field boundaries are
// unambiguous.
type RecordWriter struct{ record *[]byte } // a pointer keeps the type comparable

var recordWriters = sync.Pool{New: func() any { return &RecordWriter{new([]byte)} }}

// Uint adds a number.
func (w *RecordWriter) Uint(v uint64) { *w.record = binary.BigEndian.AppendUint64(*w.record, v) }

// Text adds text or bytes.
func (w *RecordWriter) Text(s string) {
	w.Uint(uint64(len(s)))
	*w.record = append(*w.record, s...)
}

// messages adds nothing if m is nil, so that links to topics have the same digest as in older releases.
func (w *RecordWriter) messages(m *Messages) {
	if m != nil {
		w.Uint(uint64(uint32(m.MType)))
		w.Uint(uint64(uint32(m.SubID)))
	}
}

func (w *RecordWriter) identity(id Identity) { w.Text(id.Name); w.Text(id.Category) }

// Hash returns the digest of one record of the given kind.
func Hash(kind string, fields func(*RecordWriter)) Digest {
	w := recordWriters.Get().(*RecordWriter)
	defer recordWriters.Put(w)
	*w.record = (*w.record)[:0]
	w.Text(kind)
	fields(w)
	sum := sha256.Sum256(*w.record)
	return Digest{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}
