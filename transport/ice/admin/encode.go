package admin

import (
	"maps"
	"math"
	"slices"

	"floe/transport/ice/internal/adminconfig"
	"floe/transport/ice/proto"
)

// appendView encodes an IceMX::MetricsView. Its values are class instances, which encoding 1.1 writes in place and
// encoding 1.0 writes after the results.
func appendView(dst []byte, view map[string][]*group, encoding proto.Version) []byte {
	w := classWriter{old: encoding == proto.Encoding10}
	var pending []byte
	count := int32(0)
	dst = proto.AppendSize(dst, len(view))
	for _, kind := range slices.Sorted(maps.Keys(view)) {
		dst = proto.AppendSize(proto.AppendString(dst, kind), len(view[kind]))
		for _, g := range view[kind] {
			if w.old {
				count++
				dst, pending = proto.AppendInt32(dst, -count), w.instance(proto.AppendInt32(pending, count), kind, g)
			} else {
				dst = w.instance(proto.AppendSize(dst, 1), kind, g) // 1: an instance follows
			}
		}
	}
	if count > 0 {
		dst = append(proto.AppendSize(dst, int(count)), pending...)
	}
	if w.old {
		dst = proto.AppendSize(dst, 0)
	}
	return dst
}

// classWriter writes instances in the sliced format, so that a client without IceStorm's classes can read the base
// class.
type classWriter struct {
	old     bool     // whether the encoding is 1.0
	typeIDs []string // the type ids written so far; a repeated id is sent as its index
}

func (w *classWriter) instance(dst []byte, kind string, g *group) []byte {
	derived := proto.AppendInt64(proto.AppendInt64(nil, int64(g.published)), int64(g.forwarded))
	if kind == adminconfig.SubscriberMap {
		derived = proto.AppendInt32(nil, int32(min(g.queued, math.MaxInt32)))
		derived = proto.AppendInt32(derived, 0) // outstanding events count as queued
		derived = proto.AppendInt64(derived, int64(g.delivered))
	}
	base := proto.AppendString(nil, g.id)
	base = proto.AppendInt32(proto.AppendInt64(base, int64(g.members)), int32(g.members)) // total, current
	base = proto.AppendInt32(proto.AppendInt64(base, 0), 0)                               // totalLifetime, failures
	dst = w.slice(dst, "::IceMX::"+kind+"Metrics", derived, 0)
	dst = w.slice(dst, "::IceMX::Metrics", base, flagLastSlice)
	if w.old {
		dst = w.slice(dst, "::Ice::Object", proto.AppendSize(nil, 0), 0)
	}
	return dst
}

// Slice flags of encoding 1.1.
const (
	flagTypeString = 0x01
	flagTypeIndex  = 0x02
	flagSliceSize  = 0x10
	flagLastSlice  = 0x20
)

func (w *classWriter) slice(dst []byte, typeID string, members []byte, flags byte) []byte {
	index := slices.Index(w.typeIDs, typeID) + 1
	switch {
	case w.old:
		dst = proto.AppendBool(dst, index > 0)
	case index > 0:
		dst = append(dst, flags|flagSliceSize|flagTypeIndex)
	default:
		dst = append(dst, flags|flagSliceSize|flagTypeString)
	}
	if index > 0 {
		dst = proto.AppendSize(dst, index)
	} else {
		dst, w.typeIDs = proto.AppendString(dst, typeID), append(w.typeIDs, typeID)
	}
	return append(proto.AppendInt32(dst, int32(4+len(members))), members...)
}
