package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"floe/routing"
)

// RouteRecords is a list of records with a specialized msgpack encoder and decoder. Large loads consist almost entirely
// of records, and this code produces the same bytes as the generic codec in a fraction of the time. All decoded strings
// share one allocation.
type RouteRecords []RouteRecord

// CodecEncodeSelf implements codec.Selfer.
func (l RouteRecords) CodecEncodeSelf(e *codec.Encoder) { e.MustEncode(codec.Raw(l.append(nil))) }

// CodecDecodeSelf implements codec.Selfer, which reports errors by panicking.
func (l *RouteRecords) CodecDecodeSelf(d *codec.Decoder) {
	var raw codec.Raw
	d.MustDecode(&raw)
	r := recordReader{rest: string(raw)}
	*l = r.records()
	if r.err != nil {
		panic(r.err)
	}
}

func (l RouteRecords) append(b []byte) []byte {
	if l == nil {
		return append(b, msgNil)
	}
	size := 0
	for i := range l {
		size += l[i].size()
	}
	b = appendList(slices.Grow(b, size), len(l))
	for i := range l {
		b = l[i].append(b)
	}
	return b
}

func (r *RouteRecord) append(b []byte) []byte {
	b = appendList(b, recordFields)
	b = appendUint(b, uint8(r.Verb))
	b = appendInt(b, r.MType)
	b = appendInt(b, r.SubID)
	b = appendStrings(b, r.Senders)
	if r.ByMEID {
		b = append(b, msgTrue)
	} else {
		b = append(b, msgFalse)
	}
	if r.Groups == nil {
		b = append(b, msgNil)
	} else {
		b = appendList(b, len(r.Groups))
		for _, g := range r.Groups {
			b = appendStrings(b, g)
		}
	}
	return appendStrings(appendString(b, r.Owner), r.MEIDs)
}

func appendList(b []byte, n int) []byte {
	switch {
	case n < 16:
		return append(b, msgFixArray|byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(b, msgArray16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(b, msgArray32), uint32(n))
}

func appendUint(b []byte, n uint8) []byte {
	if n < 0x80 {
		return append(b, n)
	}
	return append(b, msgUint8, n)
}

func appendInt(b []byte, n int32) []byte {
	switch {
	case n >= -32 && n < 0x80:
		return append(b, byte(n))
	case n >= -0x80 && n < 0x80:
		return append(b, msgInt8, byte(n))
	case n >= -0x8000 && n < 0x8000:
		return binary.BigEndian.AppendUint16(append(b, msgInt16), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(b, msgInt32), uint32(n))
}

func appendString(b []byte, s string) []byte {
	switch n := len(s); {
	case n < 32:
		b = append(b, msgFixStr|byte(n))
	case n < 1<<8:
		b = append(b, msgStr8, byte(n))
	case n < 1<<16:
		b = binary.BigEndian.AppendUint16(append(b, msgStr16), uint16(n))
	default:
		b = binary.BigEndian.AppendUint32(append(b, msgStr32), uint32(n))
	}
	return append(b, s...)
}

func appendStrings(b []byte, list []string) []byte {
	if list == nil {
		return append(b, msgNil)
	}
	b = appendList(b, len(list))
	for _, s := range list {
		b = appendString(b, s)
	}
	return b
}

// Type tags from https://github.com/msgpack/msgpack/blob/master/spec.md.
const (
	msgFixArray = 0x90
	msgFixStr   = 0xa0
	msgNil      = 0xc0
	msgFalse    = 0xc2
	msgTrue     = 0xc3
	msgBin8     = 0xc4
	msgBin32    = 0xc6
	msgUint8    = 0xcc
	msgUint64   = 0xcf
	msgInt8     = 0xd0
	msgInt16    = 0xd1
	msgInt32    = 0xd2
	msgInt64    = 0xd3
	msgStr8     = 0xd9
	msgStr16    = 0xda
	msgStr32    = 0xdb
	msgArray16  = 0xdc
	msgArray32  = 0xdd
)

// recordFields is the number of fields in a record, and therefore also its minimum size in bytes.
const recordFields = 8

var errShort = errors.New("decode route record: unexpected end of data")

// recordReader decodes records from msgpack. After an error, its methods return zero values.
type recordReader struct {
	rest string
	err  error
}

func (r *recordReader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.rest = ""
}

func (r *recordReader) failType(tag byte) {
	r.fail(fmt.Errorf("decode route record: unexpected msgpack type %#x", tag))
}

func (r *recordReader) take(n int) string {
	if n > len(r.rest) {
		r.fail(errShort)
		return ""
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// tag reads the first byte of a value. After an error it returns msgNil.
func (r *recordReader) tag() byte {
	if b := r.take(1); b != "" {
		return b[0]
	}
	return msgNil
}

// number reads a big-endian unsigned integer of n bytes.
func (r *recordReader) number(n int) uint64 {
	var b [8]byte
	copy(b[8-n:], r.take(n))
	return binary.BigEndian.Uint64(b[:])
}

// int reads an integer and checks that it is in the range [least, most].
func (r *recordReader) int(least, most int64) int64 {
	n, tag := int64(0), r.tag()
	switch {
	case tag < 0x80 || tag >= 0xe0:
		n = int64(int8(tag))
	case tag >= msgUint8 && tag <= msgUint64:
		u := r.number(1 << (tag - msgUint8))
		if n = int64(u); n < 0 {
			r.fail(fmt.Errorf("decode route record: integer %d is too large", u))
		}
	case tag >= msgInt8 && tag <= msgInt64:
		bytes := 1 << (tag - msgInt8)
		n = int64(r.number(bytes)<<(64-8*bytes)) >> (64 - 8*bytes)
	case tag != msgNil:
		r.failType(tag)
	}
	if n < least || n > most {
		r.fail(fmt.Errorf("decode route record: %d is not between %d and %d", n, least, most))
	}
	return n
}

func (r *recordReader) int32() int32 { return int32(r.int(-1<<31, 1<<31-1)) }

func (r *recordReader) bool() bool {
	switch tag := r.tag(); tag {
	case msgTrue:
		return true
	case msgFalse, msgNil:
	default:
		r.failType(tag)
	}
	return false
}

func (r *recordReader) string() string {
	switch tag := r.tag(); {
	case tag >= msgFixStr && tag < msgNil:
		return r.take(int(tag & 0x1f))
	case tag >= msgStr8 && tag <= msgStr32:
		return r.take(int(r.number(1 << (tag - msgStr8))))
	case tag >= msgBin8 && tag <= msgBin32:
		return r.take(int(r.number(1 << (tag - msgBin8))))
	case tag != msgNil:
		r.failType(tag)
	}
	return ""
}

// list reads an array header and returns the length, or -1 for nil. Every element takes at least one byte, so a length
// beyond the remaining input is an error.
func (r *recordReader) list() int {
	n := 0
	switch tag := r.tag(); {
	case tag&0xf0 == msgFixArray:
		n = int(tag & 0x0f)
	case tag == msgArray16:
		n = int(r.number(2))
	case tag == msgArray32:
		n = int(r.number(4))
	case tag == msgNil:
		return -1
	default:
		r.failType(tag)
	}
	if n > len(r.rest) {
		r.fail(errShort)
		return -1
	}
	return n
}

func (r *recordReader) strings() []string {
	n := r.list()
	if n < 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = r.string()
	}
	return list
}

func (r *recordReader) groups() [][]string {
	n := r.list()
	if n < 0 {
		return nil
	}
	groups := make([][]string, n)
	for i := range groups {
		groups[i] = r.strings()
	}
	return groups
}

func (r *recordReader) records() RouteRecords {
	n := r.list()
	if n < 0 {
		return nil
	}
	records := make(RouteRecords, 0, min(n, len(r.rest)/recordFields+1))
	for range n {
		records = append(records, r.record())
		if r.err != nil {
			return nil
		}
	}
	return records
}

func (r *recordReader) record() (rec RouteRecord) {
	n := r.list()
	for i := range n {
		switch i {
		case 0:
			rec.Verb = routing.Verb(r.int(0, 255))
		case 1:
			rec.MType = r.int32()
		case 2:
			rec.SubID = r.int32()
		case 3:
			rec.Senders = r.strings()
		case 4:
			rec.ByMEID = r.bool()
		case 5:
			rec.Groups = r.groups()
		case 6:
			rec.Owner = r.string()
		case 7:
			rec.MEIDs = r.strings()
		default:
			r.skip()
		}
	}
	return rec
}

// skip discards a field that a newer binary added.
func (r *recordReader) skip() {
	if r.rest == "" {
		r.fail(errShort)
		return
	}
	switch tag := r.rest[0]; {
	case tag&0xf0 == msgFixArray, tag == msgArray16, tag == msgArray32:
		for range r.list() {
			r.skip()
		}
	case tag >= msgFixStr && tag < msgNil, tag >= msgStr8 && tag <= msgStr32, tag >= msgBin8 && tag <= msgBin32:
		_ = r.string()
	case tag == msgFalse, tag == msgTrue:
		_ = r.bool()
	default:
		_ = r.int(-1<<63, 1<<63-1)
	}
}
