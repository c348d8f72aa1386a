package slice

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"floe/transport/ice/proto"
)

// JSON returns the parameters in an encapsulation as an object, by name.
func (s *Definitions) JSON(operation string, encaps []byte) ([]byte, error) {
	return s.format(operation, encaps, &printer{json: true}, "{}")
}

// Text returns an event as a call on one line, such as set(n=3).
func (s *Definitions) Text(operation string, encaps []byte) (string, error) {
	text, err := s.format(operation, encaps, &printer{out: []byte(operation)}, "()")
	return string(text), err
}

func (s *Definitions) format(name string, encaps []byte, p *printer, brackets string) (_ []byte, err error) {
	defer catch(&err)
	op, err := s.find(name, false)
	if err != nil {
		return nil, err
	}
	values, err := s.decode(op, encaps)
	if err != nil {
		return nil, fmt.Errorf("the event does not match %s::%s: %w", op.owner, name, err)
	}
	p.record(brackets, values)
	return p.out, nil
}

func (s *Definitions) decode(op *operation, encaps []byte) (_ record, err error) {
	defer catch(&err)
	d := decoder{classes: s.classes}
	if d.in, err = proto.OpenEncapsulation(encaps); err != nil {
		return nil, err
	}
	values := d.members(op.parameters, d.in.Encoding() != proto.Encoding10)
	if d.in.Left() > 0 {
		d.fail("data follows the known parameters at byte %d", d.in.Offset())
	}
	d.checkReferences()
	return values, nil
}

type decoder struct {
	path
	in     proto.Decoder
	values int

	classes    map[string][]*definition
	typeIDs    []string
	instances  []*instance
	references []reference
	// table is the indirection table of the class slice that is being read. It is nil if instances are inline.
	table []*instance
}

func (d *decoder) check() {
	if err := d.in.Err(); err != nil {
		d.fail("%v", err)
	}
}

// members returns the members that are present, in the order of their declaration.
func (d *decoder) members(all members, withOptional bool) record {
	d.count(len(all))
	r := make(record, len(all))
	for _, m := range all {
		if m.tag == required {
			r[m.position] = field{m.name, d.value(step{name: m.name}, m.of)}
		} else if withOptional && d.acceptTag(m) {
			r[m.position] = field{m.name, d.optional(m)}
		}
	}
	return slices.DeleteFunc(r, func(f field) bool { return f.name == "" })
}

// count is called before memory is allocated for n values.
func (d *decoder) count(n int) {
	if d.values += n; d.values > maxValues {
		d.fail("more than %d values", maxValues)
	}
}

// acceptTag reads the tag of an optional member, if that is next.
func (d *decoder) acceptTag(m member) bool {
	ahead := d.in
	head := ahead.Byte()
	tag := int(head >> 3)
	if tag == longTag {
		tag = ahead.Size()
	}
	if ahead.Err() != nil || head>>3 > longTag || tag != m.tag {
		return false
	}
	if format, _ := m.of.optionalFormat(); format != head&7 {
		d.fail("the optional value %s has another type", m.name)
	}
	d.in = ahead
	return true
}

func (d *decoder) optional(m member) any {
	format, prefixed := m.of.optionalFormat()
	length := 0
	if format == formatFSize {
		length = int(d.in.Int32())
	} else if prefixed {
		length = d.in.Size()
	}
	start := d.in.Offset()
	v := d.value(step{name: m.name}, m.of)
	if prefixed && d.in.Offset()-start != length {
		d.fail("the optional value %s has another length", m.name)
	}
	return v
}

func (d *decoder) value(at step, t *definition) any {
	d.enter(at)
	v := d.read(t)
	d.check()
	d.leave()
	return v
}

func (d *decoder) read(t *definition) any {
	switch t.kind {
	case kindBool:
		b := d.in.Byte()
		if b > 1 {
			d.fail("%d is not a bool", b)
		}
		return b == 1
	case kindInteger:
		if t.size == 8 {
			return long(d.in.Int64())
		}
		return d.integer(t.size)
	case kindFloat:
		if t.size == 4 {
			return d.in.Float32()
		}
		return d.in.Float64()
	case kindString:
		return d.text(d.in.String())
	case kindEnum:
		n := d.in.Enum(t.maxOrdinal)
		if d.check(); t.enumerators[n] == "" {
			d.fail("%d is not a value of %s", n, t.name)
		}
		return enumerator(t.enumerators[n])
	case kindStruct:
		return d.members(t.members, false)
	case kindSequence:
		if t.element == byteType {
			return d.in.Bytes()
		}
		n := d.in.SeqSize(max(1, t.element.size))
		d.count(n)
		list := make([]any, n)
		for i := range list {
			list[i] = d.value(step{index: i}, t.element)
		}
		return list
	case kindDictionary:
		return d.dictionary(t)
	case kindProxy:
		if p := d.in.Proxy(); !p.IsNull() {
			return d.text(p.String())
		}
		return nil
	}
	return d.classValue(t)
}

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

func (d *decoder) text(s string) string {
	if !utf8.ValidString(s) {
		d.fail("the text is not UTF-8")
	}
	return s
}

func (d *decoder) dictionary(t *definition) any {
	n := d.in.SeqSize(2)
	d.count(2 * n)
	entries, seen := make(dictionary, n), map[any]bool{}
	for i := range entries {
		key := d.value(step{index: i}, t.key)
		if t.scalarKey() {
			if seen[key] {
				d.fail("entry %d repeats a key", i)
			}
			seen[key] = true
		}
		entries[i] = [2]any{key, d.value(step{index: i}, t.element)}
	}
	if t.scalarKey() {
		return entries
	}
	pairs := make([]any, n)
	for i, e := range entries {
		pairs[i] = record{{"key", e[0]}, {"value", e[1]}}
	}
	return pairs
}
