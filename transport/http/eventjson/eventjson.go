// Package eventjson encodes and decodes the JSON of an event several times faster than encoding/json, which would limit the
// rate of streams, recording and replaying. The decoder is a shortcut for floe's own use, not a parser: it declines whatever has white
// space, escapes, rare fields or errors, and the caller then uses a complete decoder.
package eventjson

import (
	"bytes"
	"strconv"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	jsonv1 "github.com/go-json-experiment/json/v1"
	"github.com/segmentio/asm/base64"

	"floe/transport/http/api"
)

// OnePass makes go-json-experiment decode as encoding/json does, but without first scanning the whole text.
var OnePass = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsonv1.ReportErrorsWithLegacySemantics(false))

// Decode decodes an event whose first field is its topic. If it reports true, the result is that of json.Unmarshal.
// Otherwise the result is zero.
func Decode(text []byte) (p api.Publish, ok bool) {
	r := reader{rest: text}
	r.expect(`{"topic":`)
	for p.Topic = r.string(); r.accept(","); {
		name := r.quoted()
		switch r.expect(":"); string(name) {
		case "subject":
			p.Subject = r.string()
		case "operation":
			p.Operation = r.string()
		case "via":
			p.Via = new(r.string())
		case "cost":
			p.Cost = new(int32(r.number(31)))
		case "mode":
			p.Mode = new(uint8(r.number(8)))
		case "encapsulation":
			r.expect("true")
			p.Encapsulation = true
		case "time":
			r.require(p.Time.UnmarshalText(r.quoted()) == nil)
		case "data":
			p.Data = r.base64()
		case "context":
			r.require(p.Context == nil)
			p.Context = r.context()
		default:
			r.require(false)
		}
	}
	if string(r.rest) != "}" {
		return api.Publish{}, false
	}
	return p, true
}

// reader discards the rest of the text at the first thing that it declines.
type reader struct{ rest []byte }

func (r *reader) require(ok bool) {
	if !ok {
		r.rest = nil
	}
}

func (r *reader) accept(text string) (found bool) {
	r.rest, found = bytes.CutPrefix(r.rest, []byte(text))
	return found
}

func (r *reader) expect(text string) { r.require(r.accept(text)) }

// quoted returns the text between two quotes, which the caller must validate.
func (r *reader) quoted() (text []byte) {
	r.expect(`"`)
	text, r.rest, _ = bytes.Cut(r.rest, []byte(`"`))
	return text
}

func (r *reader) string() string {
	text := r.quoted()
	r.require(!bytes.ContainsFunc(text, func(c rune) bool { return c < ' ' || c == '\\' || c == utf8.RuneError }))
	return string(text)
}

func (r *reader) base64() []byte {
	text := r.quoted()
	data := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	n, err := base64.StdEncoding.Decode(data, text)
	r.require(err == nil && base64.StdEncoding.EncodedLen(n) == len(text)) // the decoder skips line breaks
	return data[:n]
}

func (r *reader) number(bits int) uint64 {
	if r.accept("0") {
		return 0
	}
	text := r.rest
	r.rest = bytes.TrimLeft(text, "0123456789")
	n, err := strconv.ParseUint(string(text[:len(text)-len(r.rest)]), 10, bits)
	r.require(err == nil)
	return n
}

// maxEntries leaves large contexts to the caller, which may have a limit for them.
const maxEntries = 100

func (r *reader) context() map[string]string {
	entries := map[string]string{}
	if r.accept("{}") {
		return entries
	}
	r.expect("{")
	for more := true; more; more = len(entries) < maxEntries && r.accept(",") {
		key := r.string()
		r.expect(":")
		entries[key] = r.string()
	}
	r.expect("}")
	return entries
}
