package native

import (
	"bytes"
	"encoding/base64"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"floe/topics"
	"floe/transport/ice/proto"
)

// A follower receives events as messages, and must recover their exact context from the headers. Escaping leaves a "%"
// unchanged, so it cannot be reversed for an entry that already looks escaped. Only such an event gets headerContext,
// with its encoded context in base64.
const headerContext = "Floe-Context"

// appendContext appends a context as headers.
func appendContext(dst []byte, c proto.Context) []byte {
	ambiguous := false
	var further []byte
	for key, value := range c.All() {
		if string(key) == keyRepeated {
			further = value
			continue
		}
		start := len(dst)
		dst = appendValue(appendName(dst, key), value)
		if bytes.IndexByte(key, '%') >= 0 || bytes.IndexByte(value, '%') >= 0 {
			name, text, _ := splitHeader(string(dst[start:]))
			ambiguous = ambiguous || contextKey(name) != string(key) || contextValue(text) != string(value)
		}
	}
	if further != nil {
		dst = appendFurtherValues(dst, further)
	}
	if ambiguous {
		dst = appendValue(append(dst, headerContext...), base64.StdEncoding.AppendEncode(nil, c))
	}
	return dst
}

func splitHeader(line string) (name, value string, ok bool) {
	name, value, ok = strings.Cut(line, ":")
	return name, strings.Trim(value, " \t\r\n"), ok
}

var valueEscape = regexp.MustCompile(`%[01][0-9A-F]|%7F|^%20|%20$`)

// contextValue reverses appendValue.
func contextValue(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	return valueEscape.ReplaceAllStringFunc(text, func(escape string) string {
		s, _ := url.PathUnescape(escape) // the pattern matches only valid escapes
		return s
	})
}

// restoreContext corrects an event that was converted from a message with the given header block. The values in Context
// stay escaped, as a NATS client sees them.
func (r *Received) restoreContext(block []byte) {
	if bytes.IndexByte(block, '%') < 0 && utf8.Valid(block) {
		return
	}
	exact := contextOf(block)
	if _, own := exact[headerContext]; !own {
		delete(r.Context, headerContext)
	}
	for _, name := range slices.Collect(maps.Keys(r.Context)) {
		if key := contextKey(name); key != name {
			r.Context[key] = r.Context[name]
			delete(r.Context, name)
		}
	}
	if !maps.Equal(exact, r.Context) || !isUTF8(exact) {
		r.RawContext, r.Cost = proto.NewContext(exact), topics.ParseCost([]byte(exact["cost"]))
	}
}

func isUTF8(context map[string]string) bool {
	for key, value := range context {
		if !utf8.ValidString(key) || !utf8.ValidString(value) {
			return false
		}
	}
	return true
}

// contextOf reverses appendContext for a header block.
func contextOf(block []byte) map[string]string {
	context := map[string]string{}
	_, lines, _ := bytes.Cut(block, []byte("\n")) // skip the version and status line
	last, start, end := "", 0, 0
	for line := range strings.Lines(string(lines)) {
		name, value, ok := splitHeader(line)
		if ok && reserved(name) && start == end {
			start += len(line)
		}
		if end += len(line); !ok || reserved(name) {
			continue
		}
		key := contextKey(name)
		if _, repeated := context[key]; !repeated {
			context[key] = contextValue(value)
		}
		last = value
	}
	if _, ok := context[headerContext]; ok { // a NATS client may have sent it, so it must agree with the other headers
		exact, _ := base64.StdEncoding.DecodeString(last)
		d := proto.NewDecoder(exact, proto.Encoding11)
		if entries := d.StringDict(); d.Err() == nil && string(appendContext(nil, exact))+"\r\n" == string(lines[start:]) {
			delete(entries, keyRepeated)
			return entries
		}
	}
	return context
}
