package slice

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"floe/transport/ice/proto"
	"floe/transport/internal/fastbase64"
)

type printOptions struct {
	json     bool // otherwise text
	dialect  dialect
	limit    int  // of the bytes to append
	truncate bool // at the limit, instead of failing
}

// printer writes an event as JSON or as text, straight from its encoding, once its decoder has checked that.
type printer struct {
	printOptions
	d     decoder
	out   []byte
	start int // of the event in out

	parameter string // the one that is being printed
	depth     int
	places    []place      // of the open parameters and slices that have optional members
	slices    []classSlice // of the open instances
	printed   int          // instances
	ids       int32        // the last "@id"
}

var printers = sync.Pool{New: func() any { return new(printer) }}

// print appends an event to dst. After an error, it returns dst.
func (s *Definitions) print(dst []byte, op *operation, encaps []byte, options printOptions) ([]byte, error) {
	p := printers.Get().(*printer)
	p.d.classes = s.classes
	p.d.dialect = options.dialect
	p.printOptions = options
	p.out = dst
	p.start = len(dst)

	err := p.event(op, encaps)
	if err == nil {
		dst = p.out
	}
	p.release(encaps)
	return dst, err
}

// release returns the printer to its pool, unless it has grown with a large event.
func (p *printer) release(encaps []byte) {
	if len(encaps) <= maxPooledInput {
		p.reset()
		printers.Put(p)
	}
}

// reset prepares the printer for another event, and keeps its memory.
func (p *printer) reset() {
	p.d.reset()
	p.out = nil
	p.places = p.places[:0]
	p.slices = p.slices[:0]
	p.parameter = ""
	p.depth = 0
	p.printed = 0
	p.ids = 0
}

// MismatchError reports an event that does not fit its operation. Its text names the operation's interface.
type MismatchError struct {
	Operation string
	Cause     error
	owner     string
}

func (e *MismatchError) Error() string {
	return fmt.Sprintf("the event does not match %s::%s: %v", e.owner, e.Operation, e.Cause)
}

func (e *MismatchError) Unwrap() error { return e.Cause }

func (p *printer) event(op *operation, encaps []byte) error {
	if err := p.d.checkEvent(op, encaps); err != nil {
		return &MismatchError{Operation: op.name, Cause: err, owner: op.owner}
	}

	err := p.parameters(op)
	if p.truncate && errors.Is(err, ErrTooLarge) {
		p.out = append(p.out[:p.start+len(runePrefix(p.out[p.start:], p.limit))], "…"...)
		return nil
	}
	if err == nil && p.dialect == forPrograms && p.printed < p.d.instances.len {
		return &MismatchError{Operation: op.name, Cause: errors.New("it has a class instance that no value refers to"), owner: op.owner}
	}
	return err
}

// runePrefix returns the first n bytes of a text, or fewer so that no character is split.
func runePrefix(text []byte, n int) []byte {
	if n >= len(text) {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:max(0, n)]
}

func (p *printer) parameters(op *operation) (err error) {
	defer catch(&err)
	if !p.json {
		p.write(op.name)
	}
	p.either("{", "(")
	p.members(&op.parameters, p.d.in.Encoding() != proto.Encoding10, true)
	p.either("}", ")")
	p.checkSize()
	return nil
}

func (p *printer) write(s string) { p.out = append(p.out, s...) }

func (p *printer) writeByte(b byte) { p.out = append(p.out, b) }

// either appends the first string to JSON, or the second to text.
func (p *printer) either(inJSON, inText string) {
	if p.json {
		p.write(inJSON)
	} else {
		p.write(inText)
	}
}

// quote starts or ends a string that needs no escaping, and that text shows bare.
func (p *printer) quote() {
	if p.json {
		p.writeByte('"')
	}
}

func (p *printer) word(s string) {
	p.quote()
	p.write(s)
	p.quote()
}

// separate starts the item of a list that has the given index.
func (p *printer) separate(index int) {
	if index > 0 {
		p.either(",", ", ")
	}
}

// room returns how many more bytes fit within the limit.
func (p *printer) room() int { return p.limit - (len(p.out) - p.start) }

func (p *printer) checkSize() {
	if p.room() < 0 {
		p.fail(overLimit(p.limit))
	}
}

func (p *printer) fail(err error) {
	var at path
	if p.parameter != "" {
		at = path{{name: p.parameter}}
	}
	at.failWith(err)
}

// members prints the members that are present, in the order of their declaration. first is true at the start of an
// object. If there are optional members, it leaves the decoder anywhere among them.
func (p *printer) members(ms *members, withOptional, first bool) {
	if ms.required == len(ms.all) {
		for i := range ms.all {
			p.label(&ms.all[i], first && i == 0)
			p.value(ms.all[i].of)
		}
		return
	}

	outer := len(p.places)
	for i, at := range p.locate(ms, withOptional) {
		p.label(at.member, first && i == 0)
		if at.offset == unset {
			p.write("null")
			p.checkSize()
		} else {
			p.d.in.MoveTo(at.offset)
			p.value(at.member.of)
		}
	}
	p.places = p.places[:outer]
}

// unset is the offset of an optional member that is shown although it is absent. No value starts there.
const unset = 0

// locate adds the places of members to the stack, and returns them in the order of their declaration.
func (p *printer) locate(ms *members, withOptional bool) []place {
	outer := len(p.places)
	p.d.members(ms, withOptional, &p.places)
	if p.dialect == forPrograms { // the encoder would fill in the default for a member that is left out
		for _, i := range ms.optionalDefaults {
			p.places = pushDoubling(p.places, place{&ms.all[i], unset})
		}
	}

	places := p.places[outer:]
	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.member.position, b.member.position), cmp.Compare(b.offset, a.offset))
	})
	return slices.CompactFunc(places, func(a, b place) bool { return a.member == b.member })
}

func (p *printer) label(m *member, first bool) {
	if p.depth == 0 {
		p.parameter = m.name
	}

	switch {
	case p.json && first:
		p.write(m.jsonLabel[1:])
	case p.json:
		p.write(m.jsonLabel)
	default:
		if !first {
			p.write(", ")
		}
		p.write(m.name)
		p.writeByte('=')
	}
}

func (p *printer) value(t *definition) {
	p.depth++
	if p.depth > maxDepth { // despite the decoder's check, because a shared instance may be shown where it is not encoded
		p.fail(errTooDeep)
	}

	in := &p.d.in
	switch t.kind {
	case kindBool:
		p.out = strconv.AppendBool(p.out, in.Bool())
	case kindInteger:
		p.integer(t.size, t.size == 8 && p.dialect == forPrograms)
	case kindFloat:
		if t.size == 4 {
			p.float(float64(in.Float32()), 32)
		} else {
			p.float(in.Float64(), 64)
		}
	case kindString:
		p.string(in.Bytes())
	case kindEnum:
		p.word(t.enumerators[in.Enum(t.maxOrdinal)])
	case kindStruct:
		p.writeByte('{')
		p.members(&t.members, false, true)
		p.writeByte('}')
	case kindSequence:
		p.sequence(t.element)
	case kindDictionary:
		p.dictionary(t)
	case kindProxy:
		p.proxy()
	default:
		p.instance(p.d.instanceOrNull())
	}

	p.checkSize()
	p.depth--
}

func (p *printer) integer(size int, quoted bool) {
	n := p.d.integer(size)
	if quoted {
		p.quote()
	}
	p.out = strconv.AppendInt(p.out, n, 10)
	if quoted {
		p.quote()
	}
}

func (p *printer) float(f float64, bits int) {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		p.word("NaN")
	case math.IsInf(f, 1):
		p.word("Infinity")
	case math.IsInf(f, -1):
		p.word("-Infinity")
	case size == 0 && math.Signbit(f):
		p.write("-0.0") // some parsers read -0 as the integer 0
	case size < 1<<24 && f == math.Trunc(f): // the same digits as below, several times faster
		p.out = strconv.AppendInt(p.out, int64(f), 10)
	case 1e-6 <= size && size < 1e15:
		p.out = strconv.AppendFloat(p.out, f, 'f', -1, bits)
	default:
		p.out = strconv.AppendFloat(p.out, f, 'e', -1, bits)
	}
}

// fitting returns a string or byte sequence, or if that must exceed the limit, only enough of it to do so.
func (p *printer) fitting(data []byte) []byte {
	if room := p.room(); len(data)-utf8.UTFMax > room {
		return runePrefix(data, max(0, room)+utf8.UTFMax)
	}
	return data
}

func (p *printer) string(text []byte) {
	if p.json {
		p.out, _ = jsontext.AppendQuote(p.out, p.fitting(text)) // the decoder has checked for UTF-8
	} else {
		p.out = strconv.AppendQuote(p.out, string(p.fitting(text)))
	}
}

func (p *printer) proxy() {
	if proxy := p.d.proxy(); proxy.IsNull() {
		p.write("null")
	} else {
		p.string([]byte(proxy.String()))
	}
}

func (p *printer) sequence(element *definition) {
	if element == byteType {
		p.bytes(p.d.in.Bytes())
		return
	}

	p.writeByte('[')
	for i := range p.d.in.Size() {
		p.separate(i)
		p.value(element)
	}
	p.writeByte(']')
}

func (p *printer) bytes(data []byte) {
	data = data[:min(len(data), max(0, p.room()))] // more would only exceed the limit further
	if p.json {
		p.quote()
		p.out = fastbase64.AppendEncode(p.out, data)
		p.quote()
	} else {
		p.write("hex:")
		p.out = hex.AppendEncode(p.out, data)
	}
}

func (p *printer) dictionary(t *definition) {
	if !t.scalarKey() {
		p.sequence(t.entry)
		return
	}

	p.writeByte('{')
	for i := range p.d.in.Size() {
		p.separate(i)
		p.key(t.key)
		p.either(":", ": ")
		p.value(t.element)
	}
	p.writeByte('}')
}

func (p *printer) key(t *definition) {
	switch t.kind {
	case kindInteger:
		p.integer(t.size, true)
	case kindBool:
		p.word(strconv.FormatBool(p.d.in.Bool()))
	default:
		p.value(t)
	}
}

// classSlice is where the members of one class are.
type classSlice struct {
	class  *definition
	flags  byte
	offset int32
	table  table
}

// instance prints an instance's type and members the first time, and after that a reference to it.
func (p *printer) instance(v *instance) {
	if v == nil {
		p.write("null")
		return
	}
	if v.printed {
		p.either(`{"@ref":`, "{@ref=")
		p.out = strconv.AppendInt(p.out, int64(v.id), 10)
		p.writeByte('}')
		return
	}
	v.printed = true
	p.printed++

	p.either(`{"@type":"`, `{@type="`)
	p.write(v.class.name)
	p.writeByte('"')
	if v.references > 1 {
		p.ids++
		v.id = p.ids
		p.either(`,"@id":`, ", @id=")
		p.out = strconv.AppendInt(p.out, int64(v.id), 10)
	}

	d := &p.d
	resume, outer, entries := d.in.Offset(), d.table, d.tables.len
	d.in.MoveTo(int(v.start))
	if v.sliced {
		p.unknownSlices(v)
	}
	p.knownSlices(v)
	p.writeByte('}')

	d.in.MoveTo(resume)
	d.table = outer
	d.tables.truncate(entries)
}

// unknownSlices lists the classes whose members cannot be shown, and leaves the decoder after their slices.
func (p *printer) unknownSlices(v *instance) {
	p.either(`,"@sliced":[`, ", @sliced=[")

	d := &p.d
	for i := 0; d.in.Offset() < int(v.end); i++ {
		start := d.in.Offset()
		flags := d.in.Byte()
		id := d.typeID(flags)
		if id.class != nil {
			d.in.MoveTo(start)
			break
		}

		p.separate(i)
		p.string(d.nameOf(id))
		p.checkSize()
		d.sizedSlice(flags)
	}
	p.writeByte(']')
}

// knownSlices prints the members of an instance. Those of the base class come first, although they are encoded last.
func (p *printer) knownSlices(v *instance) {
	d, outer := &p.d, len(p.slices)
	for class := v.class; class != nil && d.in.Offset() < int(v.end); class = class.parent {
		s := classSlice{class: class, flags: d.in.Byte()}
		d.skipTypeID(s.flags)
		if s.flags&hasSize != 0 {
			var members span
			members, s.table = d.sizedSlice(s.flags)
			s.offset = members.start
		} else {
			s.offset = int32(d.in.Offset())
			if class.parent != nil {
				d.checkSlice(s.flags, class)
			}
		}
		p.slices = append(p.slices, s)
	}

	for _, s := range slices.Backward(p.slices[outer:]) {
		d.in.MoveTo(int(s.offset))
		d.table = s.table
		p.members(&s.class.members, s.flags&hasOptional != 0, false)
	}
	p.slices = p.slices[:outer]
}
