package slice

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"floe/transport/ice/proto"
)

// decoder checks an event against its operation, and notes where each class instance is. It keeps no values. A [printer]
// then reads the event again, in the order in which values are shown, and uses the decoder to skip what comes later.
type decoder struct {
	classes classIndex
	dialect dialect
	encaps  []byte
	in      proto.Decoder
	path    path
	checked bool // the whole event has been checked, and is now only skipped over
	values  int
	keys    keyStack

	instances list[instance] // in the order of the encoding
	typeIDs   list[typeID]
	tables    list[int32]        // the entries of the open indirection tables, as indexes of instances
	table     table              // of the class slice that is being read
	early     map[reference]bool // to instances whose class was not known yet
	wrong     reference          // the first to an instance of another class
}

// checkEvent returns an error unless the parameters explain every byte. It leaves the decoder at the first parameter.
func (d *decoder) checkEvent(op *operation, encaps []byte) (err error) {
	defer catch(&err)
	if d.in, err = proto.OpenEncapsulation(encaps); err != nil {
		return err
	}
	start := d.in.Offset()
	d.encaps = encaps[:start+d.in.Left()]

	d.members(&op.parameters, d.in.Encoding() != proto.Encoding10, nil)
	if d.in.Left() > 0 && d.in.Encoding() == proto.Encoding10 && op.parameters.useClass() {
		return ErrClassEncoding // a list of instances follows, even an empty one
	}
	if d.in.Left() > 0 || d.dialect == forPrograms && len(encaps) > len(d.encaps) {
		d.path.fail("data follows the known parameters at byte %d", d.in.Offset())
	}
	d.checkReferences()

	d.checked = true
	d.in.MoveTo(start)
	return nil
}

// reset prepares the decoder for another event, and keeps its memory.
func (d *decoder) reset() {
	d.encaps = nil
	d.in = proto.Decoder{}
	d.path = d.path[:0]
	d.checked = false
	d.values = 0
	d.keys.reset()
	d.instances.truncate(0)
	d.typeIDs.truncate(0)
	d.tables.truncate(0)
	d.table = table{}
	d.early = nil
	d.wrong = reference{}
}

func (d *decoder) check() {
	if err := d.in.Err(); err != nil {
		d.path.failWith(err)
	}
}

func (d *decoder) enter(s step) {
	d.path = append(d.path, s)
	if len(d.path) > maxDepth {
		d.path[:1].failWith(errTooDeep)
	}
}

func (d *decoder) leave() { d.path = d.path[:len(d.path)-1] }

// count bounds the time that an event takes, which nested structs would otherwise multiply.
func (d *decoder) count(n int) {
	d.values += n
	if d.values > maxValues && !d.checked {
		d.path.failWith(sizeError(fmt.Sprintf("more than %d values", maxValues)))
	}
}

// place is where the value of a member starts.
type place struct {
	member *member
	offset int
}

// members reads the members that are present. It adds their places to found, unless that is nil.
func (d *decoder) members(ms *members, withOptional bool, found *[]place) {
	d.count(ms.required)
	for i := range ms.required {
		d.member(&ms.all[i], found)
	}

	for rest := ms.all[ms.required:]; withOptional && len(rest) > 0; {
		i, ok := d.acceptTag(rest)
		if !ok {
			return
		}
		d.optional(&rest[i], found)
		rest = rest[i+1:]
	}
}

func (d *decoder) member(m *member, found *[]place) {
	if found != nil {
		*found = pushDoubling(*found, place{m, d.in.Offset()})
	}
	d.value(step{name: m.name}, m.of)
}

// acceptTag reads the tag of one of the optional members, if that is next, and returns the member's index.
func (d *decoder) acceptTag(optional []member) (index int, ok bool) {
	if d.in.Left() == 0 {
		return 0, false
	}
	ahead := d.in
	head := ahead.Byte()
	tag := int(head >> 3)
	if tag == longTag {
		tag = ahead.Size()
	}
	if ahead.Err() != nil || head>>3 > longTag {
		return 0, false
	}

	index, ok = slices.BinarySearchFunc(optional, tag, func(m member, tag int) int { return cmp.Compare(m.tag, tag) })
	if !ok {
		return 0, false
	}
	if format, _ := optional[index].of.optionalFormat(); format != head&7 {
		d.path.fail("the optional value %s has another type", optional[index].name)
	}
	d.in = ahead
	return index, true
}

func (d *decoder) optional(m *member, found *[]place) {
	d.count(1)
	format, prefixed := m.of.optionalFormat()
	length := 0
	if format == formatFSize {
		length = int(d.in.Int32())
	} else if prefixed {
		length = d.in.Size()
	}

	start := d.in.Offset()
	d.member(m, found)
	if prefixed && d.in.Offset()-start != length {
		d.path.fail("the optional value %s has another length", m.name)
	}
}

func (d *decoder) value(at step, t *definition) {
	d.enter(at)
	switch t.kind {
	case kindBool:
		if b := d.in.Byte(); b > 1 {
			d.path.fail("%d is not a bool", b)
		}
	case kindInteger, kindFloat:
		d.in.Next(t.size)
	case kindString:
		d.checkText(d.in.Bytes())
	case kindEnum:
		n := d.in.Enum(t.maxOrdinal)
		d.check()
		if t.enumerators[n] == "" {
			d.path.fail("%d is not a value of %s", n, t.name)
		}
	case kindStruct:
		d.members(&t.members, false, nil)
	case kindSequence:
		d.sequence(t.element)
	case kindDictionary:
		d.dictionary(t)
	case kindProxy:
		d.checkProxy()
	default:
		d.classValue(t)
	}
	d.check()
	d.leave()
}

// integer reads a byte, short, int or long by its size.
func (d *decoder) integer(size int) int64 {
	switch size {
	case 1:
		return int64(d.in.Byte())
	case 2:
		return int64(d.in.Int16())
	case 4:
		return int64(d.in.Int32())
	}
	return d.in.Int64()
}

func (d *decoder) checkText(text []byte) {
	if !utf8.Valid(text) {
		d.path.failWith(ErrNotUTF8)
	}
}

func (d *decoder) sequence(element *definition) {
	if element == byteType {
		d.in.Bytes()
		return
	}

	n := d.in.SeqSize(max(1, element.size))
	d.count(n)
	if element.kind == kindInteger || element.kind == kindFloat { // any bytes are valid
		d.in.Next(n * element.size)
		return
	}
	for i := range n {
		d.value(step{index: i}, element)
	}
}

func (d *decoder) dictionary(t *definition) {
	n := d.in.SeqSize(2)
	d.count(2 * n)

	checksKeys := t.scalarKey() && !d.checked
	opened := d.keys.open()
	for i := range n {
		start := d.in.Offset()
		d.value(step{index: i}, t.key)
		if checksKeys {
			d.addKey(t.key, d.in.Since(start))
		}
		d.value(step{index: i}, t.element)
	}

	if i, repeated := d.keys.close(opened); repeated {
		d.path.fail("entry %d repeats a key", i)
	}
}

// addKey notes an encoded key. A small size has two encodings, so sizes are not compared as bytes.
func (d *decoder) addKey(t *definition, encoded []byte) {
	in := proto.NewDecoder(encoded, d.in.Encoding())
	switch t.kind {
	case kindString:
		d.keys.add(in.Bytes())
	case kindEnum:
		var ordinal [4]byte
		d.keys.add(binary.LittleEndian.AppendUint32(ordinal[:0], uint32(in.Enum(t.maxOrdinal))))
	default:
		d.keys.add(encoded)
	}
}
