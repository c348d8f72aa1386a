package slice

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"floe/transport/ice/proto"
)

// input is a value without its contents: a JSON value, the key of a dictionary, or a literal in Slice.
type input struct {
	at   ref
	form byte
	text []byte // the value of a string, or another scalar as it is written
}

// read returns a JSON value. Its text is valid until the next string is read.
func (e *encoder) read(v ref) input {
	switch form := e.doc.form(v); form {
	case formObject, formArray:
		return input{at: v, form: form}
	case formString:
		return input{v, form, e.string(v)}
	default:
		return input{v, form, e.doc.source(v)}
	}
}

// encodeConstant returns the encoding of a bool, a string or a json.Number as a scalar type.
func encodeConstant(t *definition, value any) (_ []byte, err error) {
	defer catch(&err)
	var in input
	switch value := value.(type) {
	case bool:
		in.text = strconv.AppendBool(nil, value)
		in.form = in.text[0]
	case string:
		in = input{form: formString, text: []byte(value)}
	case json.Number:
		in = input{form: formNumber, text: []byte(value)}
	}

	var e encoder
	e.scalar(in, t)
	return e.out, nil
}

func (e *encoder) unexpected(in input, want string) {
	var found string
	switch in.form {
	case formObject:
		found = "an object"
	case formArray:
		found = "an array"
	case formString:
		found = fmt.Sprintf("%.40q", in.text)
	default:
		found = fmt.Sprintf("%.40s", in.text)
	}
	e.fail(in.at, "expected %s, found %s", want, found)
}

func (e *encoder) scalar(in input, t *definition) {
	switch t.kind {
	case kindBool:
		if in.form != formTrue && in.form != formFalse {
			e.unexpected(in, "true or false")
		}
		e.out = proto.AppendBool(e.out, in.form == formTrue)
	case kindInteger:
		e.integer(in, t, t.size == 8)
	case kindFloat:
		e.float(in, t)
	case kindString:
		if in.form != formString {
			e.unexpected(in, "a string")
		}
		e.out = proto.AppendString(e.out, in.text)
	case kindEnum:
		n, known := t.ordinals[string(in.text)]
		if !known || in.form != formString {
			e.unexpected(in, fmt.Sprintf("one of %.300s", strings.Join(slices.Sorted(maps.Keys(t.ordinals)), ", ")))
		}
		e.out = proto.AppendSize(e.out, n)
	}
}

// key writes the key of a dictionary, which JSON has as a string whatever its type.
func (e *encoder) key(in input, t *definition) {
	switch {
	case t.kind == kindInteger:
		e.integer(in, t, true)
	case t.kind == kindBool && (string(in.text) == "true" || string(in.text) == "false"):
		e.out = proto.AppendBool(e.out, in.text[0] == formTrue)
	default:
		e.scalar(in, t)
	}
}

// maxSafeInteger is the largest integer to which no other is rounded as a double.
const maxSafeInteger = 1<<53 - 1

func (e *encoder) integer(in input, t *definition, acceptsString bool) {
	high := int64(math.MaxInt64) >> (64 - 8*t.size)
	low := -high - 1
	if t == byteType {
		low, high = 0, math.MaxUint8
	}

	n, plain, ok := parseInteger(in.text)
	decimalString := in.form == formString && acceptsString && plain
	if !ok || n < low || n > high || in.form != formNumber && !decimalString {
		e.unexpected(in, fmt.Sprintf("an integer from %d to %d", low, high))
	}

	// A fraction or an exponent shows that the number has been a double. A program's number may have been one anyway.
	mayBeRounded := in.form == formNumber && (!plain || e.dialect == forPrograms)
	if mayBeRounded && (n > maxSafeInteger || n < -maxSafeInteger) {
		e.fail(in.at, "the number %.40s is unsafe, because JSON programs round from 2^53 on; write this long as a decimal string", in.text)
	}

	switch t.size {
	case 1:
		e.out = append(e.out, byte(n))
	case 2:
		e.out = proto.AppendInt16(e.out, int16(n))
	case 4:
		e.out = proto.AppendInt32(e.out, int32(n))
	default:
		e.out = proto.AppendInt64(e.out, n)
	}
}

// parseInteger returns the value of a decimal number if that is exactly an int64, as 1.0 and 1e3 are. plain is true if
// the number has neither a fraction nor an exponent.
func parseInteger(text []byte) (n int64, plain, ok bool) {
	negative, text := cutSign(text)

	// The value is digits × 10^(zeros+exponent). Zeros join the digits only when another digit follows them.
	var digits uint64
	var zeros, exponent int64
	fraction, at := false, 0
	for ; at < len(text) && (isDigit(text[at]) || text[at] == '.' && !fraction); at++ {
		if fraction {
			exponent--
		}
		switch c := text[at]; c {
		case '.':
			fraction = true
		case '0':
			zeros++
		default:
			if digits, ok = scale(digits, zeros+1); !ok {
				return 0, false, false
			}
			digits, zeros = digits+uint64(c-'0'), 0
		}
	}

	written, validExponent := parseExponent(text[at:])
	magnitude, exact := scale(digits, zeros+exponent+written)
	if at == 0 || !validExponent || !exact || magnitude > 1<<63 || magnitude == 1<<63 && !negative {
		return 0, false, false
	}
	if negative {
		magnitude = -magnitude
	}
	return int64(magnitude), !fraction && at == len(text), true
}

func cutSign(text []byte) (negative bool, rest []byte) {
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		return text[0] == '-', text[1:]
	}
	return false, text
}

// parseExponent reads the end of a number, which may be empty. It caps the result at more than any text has digits.
func parseExponent(text []byte) (exponent int64, ok bool) {
	if len(text) == 0 {
		return 0, true
	}
	negative, digits := cutSign(text[1:])
	if !bytes.ContainsAny(text[:1], "eE") || len(digits) == 0 {
		return 0, false
	}

	for _, c := range digits {
		if !isDigit(c) {
			return 0, false
		}
		exponent = min(exponent*10+int64(c-'0'), 1<<40)
	}
	if negative {
		return -exponent, true
	}
	return exponent, true
}

// scale returns n × 10^power. It fails for a negative power unless n is 0, and for a result above 2^63.
func scale(n uint64, power int64) (_ uint64, ok bool) {
	if n == 0 {
		return 0, true
	}
	for range power {
		if n > 1<<63/10 {
			return 0, false
		}
		n *= 10
	}
	return n, power >= 0
}

// nonFinite has the values that JSON lacks.
var nonFinite = map[string]float64{"NaN": math.Float64frombits(0x7ff8 << 48), "Infinity": math.Inf(1), "-Infinity": math.Inf(-1)}

func (e *encoder) float(in input, t *definition) {
	var f float64
	if in.form == formNumber {
		var err error
		if f, err = strconv.ParseFloat(string(in.text), 8*t.size); err != nil {
			e.unexpected(in, "a number in the range of a "+t.name)
		}
	} else {
		var isWord bool
		if f, isWord = nonFinite[string(in.text)]; !isWord {
			e.unexpected(in, "a number")
		}
	}

	if t.size == 4 {
		e.out = proto.AppendFloat32(e.out, float32(f))
	} else {
		e.out = proto.AppendFloat64(e.out, f)
	}
}
