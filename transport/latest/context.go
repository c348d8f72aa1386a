package latest

import (
	"bytes"
	"encoding/base64"
	"slices"
	"time"

	"floe/transport/ice/proto"
)

// The context entries of a value.
const (
	keyEntry  = "floe.key"
	idEntry   = "floe.id"
	timeEntry = "floe.time"
	// restoredEntry exists only on a link. It marks a value that has come from a file, and so may have been replaced before a crash.
	restoredEntry = "floe.restored"
)

const (
	timeLayout = "2006-01-02T15:04:05.000Z"

	// entryOverhead is the lengths of a short entry's name and text.
	entryOverhead = 2
	// countOverhead is by how much the number of entries can grow in its encoding.
	countOverhead = 4
	restoredSize  = entryOverhead + len(restoredEntry) + 1
)

// Overhead is the most by which a value's tail is longer than the event's, apart from a key that is taken from a parameter.
const Overhead = countOverhead + 2*entryOverhead + len(idEntry) + idSize + len(timeEntry) + len(timeLayout) + restoredSize

// entry is a change of a context. A nil text removes the entry.
type entry struct {
	name string
	text []byte
}

// withEntries returns a new tail for an event, whose context has the given entries in place of those of the same names.
func withEntries(parts *proto.Event, entries ...entry) []byte {
	stays := func(name []byte) bool {
		return !slices.ContainsFunc(entries, func(e entry) bool { return e.name == string(name) })
	}

	const sizeAndMode = 6
	count, size := 0, sizeAndMode+len(parts.Operation)+len(parts.Context)+len(parts.Encaps)
	for name := range parts.Context.All() {
		if stays(name) {
			count++
		}
	}
	for _, e := range entries {
		if e.text != nil {
			count++
			size += entryOverhead + len(e.name) + len(e.text)
		}
	}

	tail := append(proto.AppendString(make([]byte, 0, size), parts.Operation), parts.Mode)
	tail = proto.AppendSize(tail, count)
	for name, text := range parts.Context.All() {
		if stays(name) {
			tail = proto.AppendString(proto.AppendString(tail, name), text)
		}
	}
	for _, e := range entries {
		if e.text != nil {
			tail = proto.AppendString(proto.AppendString(tail, e.name), e.text)
		}
	}
	return append(tail, parts.Encaps...)
}

// idOf returns an event's floe.id, or zero if the event was no value.
func idOf(context proto.Context) valueID {
	id, _ := context.Lookup(idEntry)
	text, isValue := bytes.CutPrefix(id, []byte(idPrefix))
	if !isValue || len(id) != idSize {
		return valueID{}
	}

	raw, err := base64.RawURLEncoding.AppendDecode(make([]byte, 0, rawIDSize), text)
	if err != nil || len(raw) != rawIDSize {
		return valueID{}
	}
	return readID(decoderOf(raw))
}

// stamped returns v with the stamp of an id, and with a new tail that has that floe.id. parts is the decoded tail of v. Unless
// published is nil, it becomes the value's floe.time.
func (v Value) stamped(parts *proto.Event, id valueID, published []byte) Value {
	text := append(make([]byte, 0, idSize), idPrefix...)
	text = base64.RawURLEncoding.AppendEncode(text, id.append(make([]byte, 0, rawIDSize)))

	entries := append(make([]entry, 0, 3), entry{name: restoredEntry}, entry{idEntry, text})
	if published != nil {
		entries = append(entries, entry{timeEntry, published})
	}
	v.Tail = withEntries(parts, entries...)
	v.stamp = id.stamp
	v.restored = false
	return v
}

// restamped is stamped for a value that a store holds.
func (v Value) restamped(id valueID) Value {
	parts, _ := proto.ParseTail(v.Tail) // the store has parsed it before
	return v.stamped(&parts, id, nil)
}

// markedRestored returns a tail with restoredEntry.
func markedRestored(tail []byte) []byte {
	parts, _ := proto.ParseTail(tail) // the store has parsed it before
	return withEntries(&parts, entry{restoredEntry, []byte("1")})
}

// timeText formats the wall time for timeEntry. Many events share a millisecond.
type timeText struct {
	millisecond int64
	text        []byte
}

// now returns a text that is valid until the next call.
func (t *timeText) now() []byte {
	now := time.Now()
	if t.text == nil || now.UnixMilli() != t.millisecond {
		t.millisecond = now.UnixMilli()
		t.text = now.UTC().AppendFormat(t.text[:0], timeLayout)
	}
	return t.text
}
