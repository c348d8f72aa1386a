package latest

import (
	"bytes"
	"errors"

	"floe/topics"
	"floe/transport/ice/proto"
)

// A frame is a series of records in Ice's encoding, each with its kind in the first byte. DESIGN.md lists their fields.
const (
	// From an outlet. recordTopic applies to the values and versions that follow it in the frame.
	recordTopic   = 'T'
	recordValue   = 'V'
	recordVersion = 'N'
	recordRepeat  = 'R'
	recordEnd     = 'E'

	// From an inlet.
	recordWant  = 'W'
	recordFetch = 'F'
	recordTaken = 'A'
)

// frameBytes is the size from which a frame gets no further record.
const frameBytes = 128 << 10

// The flags of a value.
const (
	flagForeign = 1 << iota
	flagLinked
	flagSource
	flagRestored // v0.16.0 ignores it
)

var errFrame = errors.New("malformed frame of latest values")

// hello is the first frame of an outlet.
type hello struct {
	now    stamp
	shared bool // see clock.shared
}

func (h hello) append(dst []byte) []byte { return proto.AppendBool(h.now.append(dst), h.shared) }

func readHello(frame []byte) (hello, error) {
	d := decoderOf(frame)
	h := hello{now: readStamp(d), shared: d.Bool()}
	return h, d.Err()
}

// frameHead begins each later frame of an outlet.
type frameHead struct {
	time  int64  // of the sender's clock
	index uint64 // of the sender's view
	// after is a position in the sender's changes that precedes those of the frame.
	after uint64
}

const frameHeadSize = 3 * 8

func (h frameHead) append(dst []byte) []byte {
	return appendNumber(appendNumber(proto.AppendInt64(dst, h.time), h.index), h.after)
}

func readFrameHead(d *proto.Decoder) frameHead {
	return frameHead{time: d.Int64(), index: readNumber(d), after: readNumber(d)}
}

func appendNumber(dst []byte, n uint64) []byte { return proto.AppendInt64(dst, int64(n)) }

func readNumber(d *proto.Decoder) uint64 { return uint64(d.Int64()) }

// slotID names a slot between nodes.
type slotID struct {
	topic topics.ID
	name  string
}

// version is what a node needs to know to tell whether it lacks anything of another node's slot.
type version struct {
	stamp    stamp
	arrivals int64 // their digest
}

func (s *slot) version() version { return version{s.value.stamp, s.arrivals.digest()} }

// frameWriter builds a frame of an outlet.
type frameWriter struct {
	frame []byte
	topic period // of the last slot
}

func (w *frameWriter) isFull() bool { return len(w.frame) >= frameBytes }

func (w *frameWriter) begin(kind byte, topic period) {
	if topic != w.topic {
		w.topic = topic
		w.frame = topic.append(append(w.frame, recordTopic))
	}
	w.frame = append(w.frame, kind)
}

func (p period) append(dst []byte) []byte {
	return appendNumber(appendNumber(dst, uint64(p.id)), p.since)
}

func readPeriod(d *proto.Decoder) period {
	return period{id: topics.ID(readNumber(d)), since: readNumber(d)}
}

func (w *frameWriter) addVersion(s *slot) {
	w.begin(recordVersion, s.topic.period)
	w.frame = proto.AppendInt64(s.value.stamp.append(proto.AppendString(w.frame, s.name)), s.arrivals.digest())
}

func (w *frameWriter) addSlot(s *slot) { w.addValue(s.topic.period, &s.value, s.arrivals) }

func (w *frameWriter) addValue(topic period, v *Value, arrived arrivals) {
	var flags byte
	if v.Foreign {
		flags |= flagForeign
	}
	if v.Linked {
		flags |= flagLinked
	}
	if v.source != (valueID{}) {
		flags |= flagSource
	}
	if v.restored {
		flags |= flagRestored
	}

	w.begin(recordValue, topic)
	b := proto.AppendString(proto.AppendInt32(v.stamp.append(append(w.frame, flags)), v.Cost), v.Tail)
	if flags&flagSource != 0 {
		b = v.source.append(b)
	}
	b = append(b, byte(len(arrived)))
	for _, at := range arrived {
		b = at.append(b)
	}
	w.frame = b
}

// readValue reads what addValue has written after the kind.
func readValue(d *proto.Decoder) (v Value, arrived arrivals) {
	flags := d.Byte()
	v = Value{Foreign: flags&flagForeign != 0, Linked: flags&flagLinked != 0, stamp: readStamp(d), Cost: d.Int32()}
	v.restored = flags&flagRestored != 0
	v.Tail = bytes.Clone(d.Bytes())
	if flags&flagSource != 0 {
		v.source = readID(d)
	}

	for range d.Byte() {
		arrived = append(arrived, readStamp(d))
	}
	return v, arrived
}

func decoderOf(b []byte) *proto.Decoder { return new(proto.NewDecoder(b, proto.Encoding11)) }
