package slice

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"floe/transport/ice/proto"
	"floe/transport/internal/fastbase64"
)

// encoder writes the encoding of a JSON object, straight from its text.
type encoder struct {
	classes classIndex
	dialect dialect
	doc     document
	out     []byte
	start   int // of the encapsulation in out
	limit   int // of the encapsulation's size

	depth    int
	unquoted []byte  // the last string that had escapes
	given    []field // of the open objects
	keys     keyStack
	graph
}

// field is the value that an object gives for a member.
type field struct {
	slot  int32 // counts the members in the order of the encoding, through all slices of a class
	value ref
}

var encoders = sync.Pool{New: func() any { return new(encoder) }}

// encode appends an encapsulation to dst. After an error, it returns dst.
func (s *Definitions) encode(dst []byte, op *operation, args []byte, dialect dialect, limit int) ([]byte, error) {
	if len(args) >= math.MaxInt32 {
		return dst, sizeError("the arguments take 2 GiB or more")
	}
	if isBlank(args) {
		args = emptyObject
	}

	e := encoders.Get().(*encoder)
	e.classes = s.classes
	e.dialect = dialect
	e.out = dst
	e.start = len(dst)
	e.limit = min(limit, math.MaxInt32)

	err := e.event(op, args)
	if err == nil {
		dst = e.out
	}

	if len(args) <= maxPooledInput {
		e.reset()
		encoders.Put(e)
	}
	return dst, err
}

var emptyObject = []byte("{}")

// reset prepares the encoder for another event, and keeps its memory.
func (e *encoder) reset() {
	e.doc.setText(nil)
	e.out = nil
	e.depth = 0
	e.given = e.given[:0]
	e.keys.reset()
	e.graph.reset()
}

func (e *encoder) event(op *operation, args []byte) (err error) {
	defer catch(&err)
	if err := e.doc.index(args); err != nil {
		return err
	}

	e.encapsulation(op)
	if e.unresolved {
		// A reference may precede its instance, and only the types tell an "@id" from a key of a dictionary. The first
		// pass has therefore only found the instances.
		e.startSecondPass()
		e.encapsulation(op)
	}
	return nil
}

func (e *encoder) encapsulation(op *operation) {
	e.out, _ = proto.BeginEncapsulation(e.out[:e.start], proto.Encoding11)
	e.record(0, &op.parameters)
	e.checkSize(0)
	e.out = proto.EndEncapsulation(e.out, e.start)
}

func (e *encoder) fail(at ref, format string, args ...any) { e.doc.pathTo(at).fail(format, args...) }

func (e *encoder) checkSize(at ref) {
	if len(e.out)-e.start > e.limit {
		e.doc.pathTo(at).failWith(overLimit(e.limit))
	}
}

// expect fails unless a value has the form that want describes.
func (e *encoder) expect(v ref, form byte, want string) {
	if e.doc.form(v) != form {
		e.unexpected(e.read(v), want)
	}
}

// string returns the value of a string. It is valid until the next call.
func (e *encoder) string(v ref) []byte {
	quoted := e.doc.source(v)
	if bytes.IndexByte(quoted, '\\') < 0 && utf8.Valid(quoted) { // a copy of an image would be as large as the text
		return quoted[1 : len(quoted)-1]
	}

	var err error
	e.unquoted, err = jsontext.AppendUnquote(e.unquoted[:0], quoted)
	if err == nil {
		return e.unquoted
	}

	// The index has checked the syntax, which leaves two causes.
	if !utf8.Valid(quoted) {
		e.fail(v, "the text is not UTF-8")
	}
	e.fail(v, "the text has the unpaired surrogate %s, which is half of a character", unicodeEscape.FindString(err.Error()))
	return nil
}

var unicodeEscape = regexp.MustCompile(`\\u[[:xdigit:]]{4}`)

func (e *encoder) value(v ref, t *definition) {
	e.depth++
	if e.depth > maxDepth {
		e.doc.pathTo(v)[:1].failWith(errTooDeep)
	}

	switch t.kind {
	case kindStruct:
		e.record(v, &t.members)
	case kindSequence:
		e.sequence(v, t.element)
	case kindDictionary:
		e.dictionary(v, t)
	case kindProxy:
		e.proxy(v)
	case kindClass:
		e.classValue(v, t)
	default:
		e.scalar(e.read(v), t)
	}

	e.checkSize(v)
	e.depth--
}

// record writes the parameters or a struct.
func (e *encoder) record(object ref, ms *members) {
	outer := len(e.given)
	e.members(object, ms, 0, e.pushFields(object, ms))
	e.given = e.given[:outer]
}

// pushFields adds the fields of an object to the stack, and returns them in the order of the encoding.
func (e *encoder) pushFields(object ref, ms *members) []field {
	e.expect(object, formObject, "an object")
	outer := len(e.given)
	for name, value := range e.doc.fields(object) {
		slot, ok := ms.find(e.string(name))
		if !ok {
			e.fail(object, "unknown name %.100q; expected {%.300s}", e.string(name), strings.Join(ms.names(), ", "))
		}
		e.given = pushDoubling(e.given, field{int32(slot), value})
	}
	return e.sortGiven(object, outer)
}

// sortGiven returns the fields of an object, which start at an index of the stack, in the order of the encoding.
func (e *encoder) sortGiven(object ref, start int) []field {
	given := e.given[start:]
	ascending := true
	for i := 1; i < len(given) && ascending; i++ {
		ascending = given[i-1].slot < given[i].slot
	}
	if ascending {
		return given
	}

	slices.SortFunc(given, func(a, b field) int { return cmp.Compare(a.slot, b.slot) })
	for i := 1; i < len(given); i++ {
		if given[i-1].slot == given[i].slot {
			e.givenTwice(object, given[i].value-1)
		}
	}
	return given
}

func (e *encoder) givenTwice(object, name ref) {
	e.fail(object, "%.100q is given twice", e.string(name))
}

// members writes the members whose slots begin at first. It takes their values from the start of given, and returns the
// rest. Its time does not depend on the optional members that it does not write.
func (e *encoder) members(object ref, ms *members, first int, given []field) (rest []field, wroteOptional bool) {
	for i := range ms.required {
		switch m := &ms.all[i]; {
		case len(given) > 0 && int(given[0].slot) == first+i:
			e.value(given[0].value, m.of)
			given = given[1:]
		case m.fallback != nil:
			e.fallback(object, m)
		default:
			e.fail(object, "%q (%s) is missing", m.name, m.of.name)
		}
	}

	start := len(e.out)
	defaults := ms.optionalDefaults
	for {
		next := len(ms.all) // the next member that is given
		if len(given) > 0 {
			next = min(next, int(given[0].slot)-first)
		}

		for ; len(defaults) > 0 && defaults[0] <= next; defaults = defaults[1:] {
			if defaults[0] < next {
				e.tag(&ms.all[defaults[0]])
				e.fallback(object, &ms.all[defaults[0]])
			}
		}
		if next == len(ms.all) {
			return given, len(e.out) > start
		}

		e.optional(given[0].value, &ms.all[next])
		given = given[1:]
	}
}

// fallback writes a default value. No type that can have one needs a length as an optional value.
func (e *encoder) fallback(object ref, m *member) {
	e.out = append(e.out, m.fallback...)
	e.checkSize(object)
}

// tag writes the start of an optional value.
func (e *encoder) tag(m *member) (format byte, prefixed bool) {
	format, prefixed = m.of.optionalFormat()
	e.out = append(e.out, byte(min(m.tag, longTag))<<3|format)
	if m.tag >= longTag {
		e.out = proto.AppendSize(e.out, m.tag)
	}
	return format, prefixed
}

// optional writes an optional value. null leaves it unset, unless the type has that value.
func (e *encoder) optional(v ref, m *member) {
	if nullable := m.of.kind == kindProxy || m.of.kind == kindClass; e.doc.form(v) == formNull && !nullable {
		return
	}

	format, prefixed := e.tag(m)
	start := len(e.out)
	if format == formatFSize {
		e.out = proto.AppendInt32(e.out, 0)
		e.value(v, m.of)
		binary.LittleEndian.PutUint32(e.out[start:], uint32(len(e.out)-start-4))
		return
	}

	e.value(v, m.of)
	if prefixed { // its parts have fixed sizes, and so contain no optional value that would be moved twice
		e.insertSize(start)
	}
}

// insertSize puts the number of bytes written since start before them.
func (e *encoder) insertSize(start int) {
	var size [5]byte
	e.out = slices.Insert(e.out, start, proto.AppendSize(size[:0], len(e.out)-start)...)
}

func (e *encoder) sequence(v ref, element *definition) {
	if element == byteType && e.doc.form(v) == formString {
		start := len(e.out)
		var err error
		if e.out, err = fastbase64.AppendDecode(e.out, e.string(v)); err != nil {
			e.unexpected(e.read(v), "base64 or an array")
		}
		e.insertSize(start)
		return
	}

	e.expect(v, formArray, "an array")
	e.out = proto.AppendSize(e.out, e.doc.length(v))
	for item := range e.doc.elements(v) {
		e.value(item, element)
	}
}

func (e *encoder) dictionary(v ref, t *definition) {
	if !t.scalarKey() {
		e.pairs(v, &t.entry.members)
		return
	}

	e.expect(v, formObject, "an object")
	e.out = proto.AppendSize(e.out, e.doc.length(v))
	opened := e.keys.open()
	for name, value := range e.doc.fields(v) {
		start := len(e.out)
		e.key(e.read(name), t.key)
		e.keys.add(e.out[start:])
		e.value(value, t.element)
	}

	if index, repeated := e.keys.close(opened); repeated {
		for name := range e.doc.fields(v) {
			if index == 0 {
				e.givenTwice(v, name)
			}
			index--
		}
	}
}

// pairs writes a dictionary that is given as an array. pair has the members key and value.
func (e *encoder) pairs(v ref, pair *members) {
	e.expect(v, formArray, "an array")
	e.out = proto.AppendSize(e.out, e.doc.length(v))
	key := members{all: pair.all[:1], required: 1}
	value := members{all: pair.all[1:], required: 1}

	opened := e.keys.open()
	for entry := range e.doc.elements(v) {
		outer, start := len(e.given), len(e.out)
		rest, _ := e.members(entry, &key, 0, e.pushFields(entry, pair))
		e.keys.add(e.out[start:])
		e.members(entry, &value, 1, rest)
		e.given = e.given[:outer]
	}

	if index, repeated := e.keys.close(opened); repeated {
		e.fail(v, "entry %d repeats a key", index)
	}
}
