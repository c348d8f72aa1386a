package slice

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"floe/transport/ice/proto"
)

// Mode returns the mode in which Ice calls an operation.
func (s *Definitions) Mode(operation string) (byte, error) {
	op, err := s.find(operation, true)
	if err != nil {
		return 0, err
	}
	return op.mode, nil
}

// Encode reverses [Definitions.JSON]. It returns an encapsulation in encoding 1.1.
func (s *Definitions) Encode(operation string, args []byte) (_ []byte, err error) {
	defer catch(&err)
	op, err := s.find(operation, false)
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(args) {
		return nil, errors.New("the arguments are not UTF-8")
	}
	if err := json.Unmarshal(args, new(json.RawMessage)); err != nil {
		return nil, fmt.Errorf("the arguments are not JSON: %w", err)
	}
	in := json.NewDecoder(bytes.NewReader(args))
	in.UseNumber()
	values := parseJSON(in)
	e := encoder{classes: s.classes}
	encaps := e.encapsulation(op, values)
	if e.hasReferences {
		// A reference may precede its instance, and only the types tell an "@id" from a key of a dictionary. The first
		// pass has therefore only found the instances.
		e = encoder{classes: s.classes, shared: e.shared, resolves: true}
		encaps = e.encapsulation(op, values)
	}
	return encaps, nil
}

func (e *encoder) encapsulation(op *operation, values any) []byte {
	e.markers, e.typeIDs = map[*object]int{}, map[string]int{}
	e.out, _ = proto.BeginEncapsulation(nil, proto.Encoding11)
	e.members(op.parameters, values)
	return proto.EndEncapsulation(e.out, 0)
}

// parseJSON reads valid JSON. An object becomes a record, which keeps the order of its fields, and any duplicates.
func parseJSON(in *json.Decoder) any {
	v, _ := in.Token()
	switch v {
	case json.Delim('['):
		list := []any{}
		for in.More() {
			list = append(list, parseJSON(in))
		}
		v = list
	case json.Delim('{'):
		r := record{}
		for in.More() {
			r = append(r, field{parseJSON(in).(string), parseJSON(in)})
		}
		v = r
	default:
		return v
	}
	_, _ = in.Token() // the closing bracket
	return v
}

// check returns an error unless v is a value of the type.
func check(t *definition, v any) (err error) {
	defer catch(&err)
	new(encoder).write(t, v)
	return nil
}

type encoder struct {
	path
	out []byte

	classes       map[string][]*definition
	shared        map[json.Number]*object // by "@id"
	hasReferences bool
	resolves      bool              // shared is complete
	markers       map[*object]int   // of the instances written so far
	typeIDs       map[string]int    // the index of each type id written so far
	table         *indirectionTable // of the class slice that is being written; nil outside of one
}

// as returns v as a T, which want describes.
func as[T any](e *encoder, v any, want string) T {
	t, ok := v.(T)
	if !ok {
		e.unexpected(v, want)
	}
	return t
}

func (e *encoder) unexpected(v any, want string) {
	found := "null"
	switch v := v.(type) {
	case record:
		found = "an object"
	case []any:
		found = "an array"
	case string:
		found = fmt.Sprintf("%.40q", v)
	case bool, json.Number:
		found = fmt.Sprintf("%.40v", v)
	}
	e.fail("expected %s, found %s", want, found)
}

// byName returns the fields of an object, each of which must be one of the members.
func (e *encoder) byName(all members, v any) map[string]any {
	names, given := make([]string, len(all)), map[string]any{}
	for _, m := range all {
		names[m.position] = m.name
	}
	for _, f := range as[record](e, v, "an object") {
		if !slices.Contains(names, f.name) {
			e.fail("unknown name %.100q; expected {%.300s}", f.name, strings.Join(names, ", "))
		}
		if _, twice := given[f.name]; twice {
			e.fail("%q is given twice", f.name)
		}
		given[f.name] = f.value
	}
	return given
}

func (e *encoder) members(all members, v any) {
	e.givenMembers(all, e.byName(all, v))
}

// givenMembers writes members from their values by name, and reports whether it wrote an optional one.
func (e *encoder) givenMembers(all members, given map[string]any) (wroteOptional bool) {
	for _, m := range all {
		v, present := given[m.name]
		if !present && m.fallback != nil {
			v, present = m.fallback, true
		}
		switch nullable := m.of.kind == kindProxy || m.of.kind == kindClass; {
		case m.tag != required:
			if present && (v != nil || nullable) {
				e.optional(m, v)
				wroteOptional = true
			}
		case present:
			e.value(step{name: m.name}, m.of, v)
		default:
			e.fail("%q (%s) is missing", m.name, m.of.name)
		}
	}
	return wroteOptional
}

func (e *encoder) optional(m member, v any) {
	format, prefixed := m.of.optionalFormat()
	if e.out = append(e.out, byte(min(m.tag, longTag))<<3|format); m.tag >= longTag {
		e.out = proto.AppendSize(e.out, m.tag)
	}
	start := len(e.out)
	e.value(step{name: m.name}, m.of, v)
	if length := len(e.out) - start; format == formatFSize {
		e.out = slices.Insert(e.out, start, proto.AppendInt32(nil, int32(length))...)
	} else if prefixed {
		e.out = slices.Insert(e.out, start, proto.AppendSize(nil, length)...)
	}
}

func (e *encoder) value(at step, t *definition, v any) {
	e.enter(at)
	e.write(t, v)
	e.checkSize()
	e.leave()
}

func (e *encoder) checkSize() {
	if len(e.out) > maxOutput {
		e.fail("the values take more than %d bytes", maxOutput)
	}
}

func (e *encoder) write(t *definition, v any) {
	switch t.kind {
	case kindBool:
		e.out = proto.AppendBool(e.out, as[bool](e, v, "true or false"))
	case kindInteger:
		e.integer(t, v)
	case kindFloat:
		e.float(t, v)
	case kindString:
		e.out = proto.AppendString(e.out, as[string](e, v, "a string"))
	case kindEnum:
		name, _ := v.(string)
		n, known := t.ordinals[name]
		if !known {
			e.unexpected(v, fmt.Sprintf("one of %.300s", strings.Join(slices.Sorted(maps.Keys(t.ordinals)), ", ")))
		}
		e.out = proto.AppendSize(e.out, n)
	case kindStruct:
		e.members(t.members, v)
	case kindSequence:
		e.sequence(t, v)
	case kindDictionary:
		e.dictionary(t, v)
	case kindProxy:
		var p proto.Proxy
		if v != nil {
			var err error
			if p, err = proto.ParseProxy(as[string](e, v, "a proxy string or null")); err != nil {
				e.fail("%v", err)
			}
		}
		e.out = proto.AppendProxy(e.out, &p, proto.Encoding11)
	default:
		e.classValue(t, v)
	}
}

func (e *encoder) integer(t *definition, v any) {
	high := int64(math.MaxInt64) >> (64 - 8*t.size)
	low := -high - 1
	if t == byteType {
		low, high = 0, math.MaxUint8
	}
	number, _ := v.(json.Number)
	if text, ok := v.(string); ok && t.size == 8 {
		number = json.Number(text)
	}
	n, err := number.Int64()
	if err != nil || n < low || n > high {
		e.unexpected(v, fmt.Sprintf("an integer from %d to %d", low, high))
	}
	e.out = proto.AppendInt64(e.out, n)[:len(e.out)+t.size] // the low bytes come first
}

// nonFinite has the values that JSON lacks.
var nonFinite = map[string]float64{"NaN": math.Float64frombits(0x7ff8 << 48), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1)}

func (e *encoder) float(t *definition, v any) {
	word, _ := v.(string)
	f, isWord := nonFinite[word]
	if !isWord {
		var err error
		if f, err = strconv.ParseFloat(string(as[json.Number](e, v, "a number")), 8*t.size); err != nil {
			e.unexpected(v, "a number in the range of a "+t.name)
		}
	}
	if t.size == 4 {
		e.out = proto.AppendFloat32(e.out, float32(f))
	} else {
		e.out = proto.AppendFloat64(e.out, f)
	}
}

func (e *encoder) sequence(t *definition, v any) {
	if text, ok := v.(string); ok && t.element == byteType {
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			e.unexpected(v, "base64 or an array")
		}
		e.out = proto.AppendString(e.out, data)
		return
	}
	list := as[[]any](e, v, "an array")
	e.out = proto.AppendSize(e.out, len(list))
	for i, element := range list {
		e.value(step{index: i}, t.element, element)
	}
}

func (e *encoder) dictionary(t *definition, v any) {
	if !t.scalarKey() {
		pair := members{{name: "key", of: t.key, tag: required}, {name: "value", of: t.element, tag: required, position: 1}}
		e.sequence(&definition{element: &definition{kind: kindStruct, members: pair}}, v)
		return
	}
	entries, seen := as[record](e, v, "an object"), map[string]bool{}
	e.out = proto.AppendSize(e.out, len(entries))
	for i, entry := range entries {
		var key any = entry.name
		if t.key.kind == kindInteger {
			key = json.Number(entry.name)
		} else if t.key.kind == kindBool && (key == "true" || key == "false") {
			key = key == "true"
		}
		start := len(e.out)
		if e.write(t.key, key); seen[string(e.out[start:])] {
			e.fail("%.100q is given twice", entry.name)
		}
		seen[string(e.out[start:])] = true
		e.value(step{entry.name, i}, t.element, entry.value)
	}
}
