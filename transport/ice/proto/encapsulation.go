package proto

import (
	"encoding/binary"
	"strconv"
)

// encapsHeader is the length of an encapsulation's header, which holds its size and encoding version.
const encapsHeader = 6

// Encapsulation reads an encapsulation of any version, including its six-byte header. The result aliases the input.
func (d *Decoder) Encapsulation() []byte {
	if d.Left() < encapsHeader {
		d.fail("data ends too early for an encapsulation")
		return nil
	}
	size := int32(binary.LittleEndian.Uint32(d.buf[d.off:]))
	if size < encapsHeader || int(size) > d.Left() {
		d.fail("encapsulation size out of range")
		return nil
	}
	return d.Next(int(size))
}

// EncapsulationVersion returns the encoding version in the header of an encapsulation.
func EncapsulationVersion(encaps []byte) Version {
	if len(encaps) < encapsHeader {
		return Version{}
	}
	return Version{encaps[4], encaps[5]}
}

// OpenEncapsulation returns a Decoder for the parameters or results in an encapsulation. The caller must call
// Decoder.Finish after the last value. An error is a *DecodeError or an *UnsupportedEncodingError.
func OpenEncapsulation(encaps []byte) (Decoder, error) {
	d := Decoder{buf: encaps, encoding: Encoding10}
	whole := d.Encapsulation()
	if d.err != nil {
		return Decoder{}, d.err
	}
	version := EncapsulationVersion(whole)
	if !version.supported() {
		return Decoder{}, &UnsupportedEncodingError{Version: version}
	}
	return Decoder{buf: whole, off: encapsHeader, encoding: version}, nil
}

// CheckEmpty returns an error unless encaps is valid for an operation without parameters.
func CheckEmpty(encaps []byte) error {
	d, err := OpenEncapsulation(encaps)
	if err != nil {
		return err
	}
	if d.encoding == Encoding10 && d.Left() > 0 {
		d.fail("parameters where none are expected")
		return d.err
	}
	return d.Finish()
}

// Finish checks the rest of an encapsulation and returns the first error. In encoding 1.1, well-formed optional values
// may follow, and are skipped. In 1.0, one extra byte may follow, which Ice tolerates because versions before 3.3 could
// write it.
func (d *Decoder) Finish() error {
	if d.encoding == Encoding10 {
		if d.Left() == 1 {
			d.off++
		}
	} else {
		d.skipOptionals()
	}
	if d.err == nil && d.Left() > 0 {
		d.fail("data after the last parameter")
	}
	return d.err
}

// skipOptionals skips optionals up to the end or the end marker.
func (d *Decoder) skipOptionals() {
	const endMarker = 0xff
	for d.err == nil && d.Left() > 0 {
		head := d.Byte()
		if head == endMarker {
			return
		}
		if head>>3 == 30 { // the tag follows
			d.Size()
		}
		d.skipOptional(head & 7)
	}
}

func (d *Decoder) skipOptional(format byte) {
	switch format {
	case 0, 1, 2, 3: // fixed length of 1, 2, 4, 8 bytes
		d.Next(1 << format)
	case 4: // a size
		d.Size()
	case 5: // a size followed by that many bytes
		d.Next(d.Size())
	case 6: // an int followed by that many bytes
		d.Next(int(d.Int32()))
	default: // a class instance; only null can be skipped without its definition
		if d.Size() != 0 {
			d.fail("optional class instance")
		}
	}
}

// BeginEncapsulation appends the header of an encapsulation. It also returns its offset, for EndEncapsulation.
func BeginEncapsulation(dst []byte, encoding Version) ([]byte, int) {
	return append(dst, encapsHeader, 0, 0, 0, encoding.Major, encoding.Minor), len(dst)
}

// EndEncapsulation fills in the size of the encapsulation that extends from start to the end of dst, and returns dst.
func EndEncapsulation(dst []byte, start int) []byte {
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(dst)-start))
	return dst
}

// AppendEmptyEncapsulation appends an encapsulation without data.
func AppendEmptyEncapsulation(dst []byte, encoding Version) []byte {
	return append(dst, encapsHeader, 0, 0, 0, encoding.Major, encoding.Minor)
}

// Version is a protocol or encoding version.
type Version struct {
	Major, Minor byte
}

var (
	// Protocol10 is the only version of the protocol.
	Protocol10 = Version{1, 0}
	// Encoding10 is the encoding of message headers and of old clients.
	Encoding10 = Version{1, 0}
	// Encoding11 is the encoding Ice 3.5 and later use for parameters.
	Encoding11 = Version{1, 1}
)

// String returns the version as "major.minor".
func (v Version) String() string {
	return strconv.Itoa(int(v.Major)) + "." + strconv.Itoa(int(v.Minor))
}

// supported reports whether this package can decode encoding v.
func (v Version) supported() bool {
	return v.Major == 1 && v.Minor <= 1
}
