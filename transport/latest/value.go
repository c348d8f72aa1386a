package latest

import (
	"cmp"
	"encoding/binary"
	"slices"

	"floe/topics"
	"floe/transport/ice/proto"
)

// Value is the last event of one operation and key.
type Value struct {
	// Tail is the end of an Ice request: operation, mode, context and parameters. It is immutable.
	Tail []byte
	Cost int32
	// Foreign is set if the publisher is no Ice client.
	Foreign bool
	// Linked is set if the event has crossed a link, and so crosses no other.
	Linked bool
	// Publisher is a number by which a client of this node recognizes its own value, or 0. It does not leave the node.
	Publisher uint32

	// restored is set if the value was moved into its era from a file; see [Store.datedBack].
	restored bool
	stamp    stamp
	// source is the id that a linked value had in another cluster, or zero.
	source valueID
}

// Crosses reports whether a link with that cost carries the value.
func (v *Value) Crosses(cost int32) bool { return !v.Linked && topics.Passes(cost, v.Cost) }

// mayBeBacklog reports whether a link has brought the value as an ordinary event. Its source may have queued that before it got the
// policy, and then repeats its newer values.
func (v *Value) mayBeBacklog() bool { return v.Linked && v.source == valueID{} }

// stamp orders the values of a cluster; see [clock.compare].
type stamp struct {
	era    era
	time   int64 // nanoseconds on the era's clock
	origin origin
}

// origin is the random id of a node's process.
type origin uint32

// valueID is the content of a value's floe.id. It has the first stamp under which several nodes could know the value.
type valueID struct {
	stamp
	cluster uint32 // a checksum of the cluster's id
}

const (
	rawIDSize = 8 + 8 + 4 + 4
	idPrefix  = "v"
	idSize    = len(idPrefix) + rawIDSize*4/3
)

func (id valueID) append(dst []byte) []byte {
	return binary.LittleEndian.AppendUint32(id.stamp.append(dst), id.cluster)
}

func readID(d *proto.Decoder) valueID {
	return valueID{stamp: readStamp(d), cluster: uint32(d.Int32())}
}

func (s stamp) append(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(s.era))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(s.time))
	return binary.LittleEndian.AppendUint32(dst, uint32(s.origin))
}

func readStamp(d *proto.Decoder) stamp {
	return stamp{era: era(d.Int64()), time: d.Int64(), origin: origin(d.Int32())}
}

// compareInEra compares two stamps of one era.
func (s stamp) compareInEra(other stamp) int {
	return cmp.Or(cmp.Compare(s.time, other.time), cmp.Compare(s.origin, other.origin))
}

// wallTime returns about the wall time at which the stamp was made.
func (s stamp) wallTime() int64 { return int64(s.era) + s.time }

// compareEnded compares two stamps that need not be of one era.
func (s stamp) compareEnded(other stamp) int {
	return cmp.Or(cmp.Compare(s.wallTime(), other.wallTime()), cmp.Compare(s.era, other.era), cmp.Compare(s.origin, other.origin))
}

// appendName appends what identifies an event's slot within its topic: the operation and the key.
func appendName(dst []byte, parts *proto.Event) []byte {
	key, _ := parts.Context.Lookup(keyEntry)
	return append(proto.AppendString(dst, parts.Operation), key...)
}

// keyOfName returns the key in a result of appendName.
func keyOfName(name string) string {
	d := decoderOf([]byte(name))
	d.Bytes()
	return name[len(name)-d.Left():]
}

// isObjectOperation reports whether an operation is one of Ice::Object. A client calls those to check a proxy.
func isObjectOperation(name []byte) bool {
	switch string(name) {
	case "ice_ping", "ice_isA", "ice_id", "ice_ids":
		return true
	}
	return false
}

// arrivals has the newest stamp that has come to a slot over a link, for each era of another cluster. A link repeats its values
// whenever it is in doubt, and such a repeat must not replace a newer value. The list is immutable, and sorted by era.
type arrivals []stamp

// maxArrivals limits the list. It keeps the greatest eras, so the result of a union does not depend on its order.
const maxArrivals = 16

// covers reports whether a value with that stamp, or a newer one of its era, has arrived.
func (a arrivals) covers(s stamp) bool {
	return slices.ContainsFunc(a, func(known stamp) bool { return known.era == s.era && known.compareInEra(s) >= 0 })
}

// hasLater reports whether a value has arrived that is newer than the stamp by the wall clocks of their eras.
func (a arrivals) hasLater(s stamp) bool {
	return slices.ContainsFunc(a, func(known stamp) bool { return known.compareEnded(s) > 0 })
}

func (a arrivals) union(other arrivals) arrivals {
	if len(other) == 0 {
		return a
	}

	all := slices.Concat(a, other)
	slices.SortFunc(all, func(x, y stamp) int { return cmp.Or(cmp.Compare(x.era, y.era), y.compareInEra(x)) })
	all = slices.CompactFunc(all, func(x, y stamp) bool { return x.era == y.era })
	return all[max(0, len(all)-maxArrivals):]
}

// digest tells two lists apart. It is 0 for an empty one.
func (a arrivals) digest() (sum int64) {
	const multiplier = 0x100000001b3
	for _, s := range a {
		sum = ((sum+int64(s.era))*multiplier+s.time)*multiplier + int64(s.origin)
	}
	return sum
}
