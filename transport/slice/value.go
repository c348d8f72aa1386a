package slice

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// A decoded value is nil, a bool, an int64, a float32, a float64, a string, a []byte, a []any, an *instance or one of
// these types.
type (
	enumerator string
	long       int64
	// record holds parameters, the members of a struct, or the fields of a JSON object.
	record []field
	// dictionary has scalar keys. A dictionary with other keys is a []any of records with a key and a value.
	dictionary [][2]any
)

type field struct {
	name  string
	value any
}

func (r record) lookup(name string) (value any, found bool) {
	for _, f := range r {
		if f.name == name {
			return f.value, true
		}
	}
	return nil, false
}

// path is the position of a codec within the parameters.
type path []step

// step is a member, or if the name is empty, an element.
type step struct {
	name  string
	index int
}

func (p *path) enter(s step) {
	if *p = append(*p, s); len(*p) > maxDepth {
		(*p)[:1].fail("values are nested more than %d deep", maxDepth)
	}
}

func (p *path) leave() { *p = (*p)[:len(*p)-1] }

func (p path) fail(format string, args ...any) {
	var b strings.Builder
	for _, s := range p {
		if s.name == "" {
			fmt.Fprintf(&b, "[%d]", s.index)
		} else {
			fmt.Fprintf(&b, ".%.100s", s.name)
		}
	}
	if len(p) > 0 {
		b.WriteString(": ")
	}
	panic(failure{fmt.Errorf("%s%s", strings.TrimPrefix(b.String(), "."), fmt.Sprintf(format, args...))})
}

// printer formats decoded values as JSON or as text.
type printer struct {
	path
	json bool
	// quoteLongs writes each long as a string.
	quoteLongs bool
	out        []byte
	ids        map[*instance]int // of the shared instances printed so far
}

// either appends the first string to JSON, or the second to text.
func (p *printer) either(inJSON, inText string) {
	if p.json {
		inText = inJSON
	}
	p.out = append(p.out, inText...)
}

// word appends a name, which needs no escaping.
func (p *printer) word(s string) {
	p.either(`"`, "")
	p.out = append(p.out, s...)
	p.either(`"`, "")
}

// list calls item n times between two brackets.
func (p *printer) list(brackets string, n int, item func(i int)) {
	p.out = append(p.out, brackets[0])
	for i := range n {
		if i > 0 {
			p.either(",", ", ")
		}
		item(i)
	}
	p.out = append(p.out, brackets[1])
}

func (p *printer) record(brackets string, r record) {
	p.list(brackets, len(r), func(i int) {
		p.word(r[i].name)
		p.either(":", "=")
		p.value(step{name: r[i].name}, r[i].value)
	})
}

func (p *printer) value(at step, v any) {
	p.enter(at)
	switch v := v.(type) {
	case nil:
		p.out = append(p.out, "null"...)
	case bool:
		p.out = strconv.AppendBool(p.out, v)
	case int64:
		p.out = strconv.AppendInt(p.out, v, 10)
	case long:
		if p.quoteLongs {
			p.word(strconv.FormatInt(int64(v), 10))
		} else {
			p.out = strconv.AppendInt(p.out, int64(v), 10)
		}
	case float32:
		p.float(float64(v), 32)
	case float64:
		p.float(v, 64)
	case string:
		p.string(v)
	case enumerator:
		p.word(string(v))
	case []byte:
		if p.json {
			p.word(base64.StdEncoding.EncodeToString(v))
		} else {
			p.out = hex.AppendEncode(append(p.out, "hex:"...), v)
		}
	case []any:
		p.list("[]", len(v), func(i int) { p.value(step{index: i}, v[i]) })
	case record:
		p.record("{}", v)
	case dictionary:
		p.list("{}", len(v), func(i int) {
			key := v[i][0]
			if p.json {
				key = fmt.Sprint(key)
			}
			p.value(step{index: i}, key)
			p.either(":", ": ")
			p.value(step{index: i}, v[i][1])
		})
	case *instance:
		p.record("{}", p.fieldsOf(v))
	}
	if len(p.out) > maxOutput {
		p.path[:1].fail("the values take more than %d bytes", maxOutput)
	}
	p.leave()
}

func (p *printer) string(s string) {
	if !p.json {
		p.out = strconv.AppendQuote(p.out, s)
		return
	}
	quoted, _ := json.Marshal(s) // cannot fail
	p.out = append(p.out, quoted...)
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
		p.out = append(p.out, "-0.0"...) // some parsers read -0 as the integer 0
	case size == 0 || 1e-6 <= size && size < 1e15:
		p.out = strconv.AppendFloat(p.out, f, 'f', -1, bits)
	default:
		p.out = strconv.AppendFloat(p.out, f, 'e', -1, bits)
	}
}

// fieldsOf returns an instance's type and members the first time, and after that a reference to it.
func (p *printer) fieldsOf(v *instance) record {
	if id, printed := p.ids[v]; printed {
		return record{{"@ref", int64(id)}}
	}
	r := record{{"@type", v.class.name}}
	if v.references > 1 {
		if p.ids == nil {
			p.ids = map[*instance]int{}
		}
		id := len(p.ids) + 1
		p.ids[v], r = id, append(r, field{"@id", int64(id)})
	}
	if len(v.sliced) > 0 {
		r = append(r, field{"@sliced", v.sliced})
	}
	return append(r, v.members...)
}
