package native

import "strings"

// A context has one value for each key, and Ice's languages differ in which of a repeated key's values they keep. So the
// first value of a header is its context entry, and keyRepeated has all further ones, as lines of "NAME:VALUE". As an
// ordinary entry, it stays with the event in the spool, in a file of failed events, over a link and at an older node.
const keyRepeated = "floe.repeated"

// keyEventID is the context entry that a durable topic adds.
const keyEventID = "floe.id"

// furtherValues returns the value for keyRepeated from a header block, or "" if no header is repeated.
func furtherValues(block []byte) string {
	var lines strings.Builder
	seen := map[string]bool{}
	for name, value := range headersOf(block) {
		if seen[name] && mayRepeat(name) {
			lines.WriteString(name + ":" + value + "\n")
		}
		seen[name] = true
	}
	return lines.String()
}

// mayRepeat reports whether a header keeps its further values. Those that floe sets have only one.
func mayRepeat(name string) bool {
	return !reserved(name) && name != keyEventID && name != keyRepeated && name != headerContext
}

// appendFurtherValues appends a value of keyRepeated as headers. Any publisher may have set it, so it is escaped like the
// rest of a context.
func appendFurtherValues(dst, lines []byte) []byte {
	for name, value := range headerLines(string(lines)) {
		if mayRepeat(name) {
			dst = appendValue(appendName(dst, []byte(name)), []byte(value))
		}
	}
	return dst
}
