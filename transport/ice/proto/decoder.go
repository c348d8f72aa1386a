package proto

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// Decoder is a cursor over encoded data. Errors are sticky: after the first, every method returns a zero value, so the
// caller checks Err once at the end. It never reads past its slice, and is not safe for concurrent use.
type Decoder struct {
	buf      []byte
	off      int
	encoding Version
	err      error
}

// NewDecoder returns a Decoder over b, whose data is in the given encoding.
func NewDecoder(b []byte, encoding Version) Decoder {
	return Decoder{buf: b, encoding: encoding}
}

// Err returns the first error, a *DecodeError or *UnsupportedEncodingError.
func (d *Decoder) Err() error { return d.err }

// Encoding returns the version the data is encoded in.
func (d *Decoder) Encoding() Version { return d.encoding }

// Left returns the number of bytes not yet read.
func (d *Decoder) Left() int { return len(d.buf) - d.off }

// Offset returns the number of bytes read.
func (d *Decoder) Offset() int { return d.off }

// MoveTo continues at an offset within the data, such as one that Offset has returned. It does nothing after an error.
func (d *Decoder) MoveTo(offset int) {
	if d.err == nil {
		d.off = offset
	}
}

// Since returns the bytes read since Offset returned start. They alias the input.
func (d *Decoder) Since(start int) []byte { return d.buf[start:d.off:d.off] }

// fail records the first error and skips to the end of the data, which terminates any decoding loop.
func (d *Decoder) fail(reason string) {
	if d.err == nil {
		d.err = &DecodeError{Offset: d.off, Reason: reason}
	}
	d.off = len(d.buf)
}

// Next returns the next n bytes, which alias the input. It fails and returns nil if fewer remain.
func (d *Decoder) Next(n int) []byte {
	if n < 0 || n > len(d.buf)-d.off {
		d.fail("data ends too early")
		return nil
	}
	b := d.buf[d.off : d.off+n : d.off+n]
	d.off += n
	return b
}

// Byte reads a byte.
func (d *Decoder) Byte() byte {
	if d.off >= len(d.buf) {
		d.fail("data ends too early")
		return 0
	}
	b := d.buf[d.off]
	d.off++
	return b
}

// Bool reads a bool; any byte but 0 is true, as in Ice for C++.
func (d *Decoder) Bool() bool { return d.Byte() != 0 }

// Int16 reads a short.
func (d *Decoder) Int16() int16 {
	if b := d.Next(2); b != nil {
		return int16(binary.LittleEndian.Uint16(b))
	}
	return 0
}

// Int32 reads an int.
func (d *Decoder) Int32() int32 {
	if b := d.Next(4); b != nil {
		return int32(binary.LittleEndian.Uint32(b))
	}
	return 0
}

// Int64 reads a long.
func (d *Decoder) Int64() int64 {
	if b := d.Next(8); b != nil {
		return int64(binary.LittleEndian.Uint64(b))
	}
	return 0
}

// Float32 reads a float.
func (d *Decoder) Float32() float32 { return math.Float32frombits(uint32(d.Int32())) }

// Float64 reads a double.
func (d *Decoder) Float64() float64 { return math.Float64frombits(uint64(d.Int64())) }

// Size reads a size: one byte, or 255 followed by an int. Unlike SeqSize, it does not check the remaining length.
func (d *Decoder) Size() int {
	b := d.Byte()
	if b < 255 {
		return int(b)
	}
	n := d.Int32()
	if n < 0 {
		d.fail("negative size")
		return 0
	}
	return int(n)
}

// SeqSize reads the element count of a sequence or dictionary whose elements take at least minElement bytes each. It
// fails if the remaining data is too short for that many, so the result is safe to use as an allocation size.
func (d *Decoder) SeqSize(minElement int) int {
	n := d.Size()
	if int64(n)*int64(minElement) > int64(d.Left()) {
		d.fail("sequence longer than the data")
		return 0
	}
	return n
}

// Bytes reads a string or byte sequence. The result aliases the input.
func (d *Decoder) Bytes() []byte { return d.Next(d.Size()) }

// String reads a string. Like Ice, it does not validate UTF-8.
func (d *Decoder) String() string { return string(d.Bytes()) }

// Enum reads an enumerator of a type whose values range from 0 to max.
func (d *Decoder) Enum(max int) int {
	var v int
	switch {
	case d.encoding != Encoding10:
		v = d.Size()
	case max < 127:
		v = int(d.Byte())
	case max < 32767:
		v = int(d.Int16())
	default:
		v = int(d.Int32())
	}
	if v < 0 || v > max {
		d.fail("enumerator out of range")
		return 0
	}
	return v
}

// StringDict reads a dictionary of strings. As in Ice, the first value of a repeated key wins.
func (d *Decoder) StringDict() map[string]string {
	n := d.SeqSize(2)
	dict := make(map[string]string, min(n, growLimit))
	for range n {
		key, value := d.Bytes(), d.Bytes()
		if _, have := dict[string(key)]; !have {
			dict[string(key)] = string(value)
		}
	}
	return dict
}

// Identity reads an identity.
func (d *Decoder) Identity() Identity {
	name := d.String()
	return Identity{Name: name, Category: d.String()}
}

// Identities reads a sequence of identities.
func (d *Decoder) Identities() []Identity {
	n := d.SeqSize(2)
	ids := make([]Identity, 0, min(n, growLimit))
	for range n {
		ids = append(ids, d.Identity())
	}
	return ids
}

// facetPath reads a facet path; the default facet is nil.
func (d *Decoder) facetPath() []byte {
	switch d.SeqSize(1) {
	case 0:
		return nil
	case 1:
		return d.Bytes()
	}
	d.fail("facet path of more than one element")
	return nil
}

var (
	// ErrProtocol is wrapped by errors that require closing the connection without a reply or CloseConnection.
	ErrProtocol = errors.New("ice protocol error")

	// ErrEncapsulation is wrapped by ParseRequest if the parameter encapsulation does not fit in an otherwise valid
	// message. The server can reply to the request and keep the connection.
	ErrEncapsulation = errors.New("parameter encapsulation does not fit in the message")

	// ErrTooLarge is wrapped, together with ErrProtocol, if a message exceeds the limit before or after decompression.
	ErrTooLarge = errors.New("message larger than the limit")
)

// DecodeError describes malformed encoded data.
type DecodeError struct {
	Offset int    // byte offset from the start of the decoded slice
	Reason string // what is wrong at that offset
}

// Error returns the reason and the offset.
func (e *DecodeError) Error() string {
	return fmt.Sprintf("%s at byte %d", e.Reason, e.Offset)
}

// UnsupportedEncodingError reports an attempt to decode an encapsulation whose encoding is neither 1.0 nor 1.1.
type UnsupportedEncodingError struct {
	Version Version // the unsupported version
}

// Error returns the same text as Ice.
func (e *UnsupportedEncodingError) Error() string {
	return fmt.Sprintf("unsupported encoding version %v: can only support encodings compatible with version 1.1", e.Version)
}

func protocolError(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrProtocol, fmt.Errorf(format, args...))
}
