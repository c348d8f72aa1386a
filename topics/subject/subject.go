// Package subject implements NATS subjects. subject.go has their syntax and their mapping to topic names, and [Index]
// matches them against patterns with the wildcards * and >.
package subject

import (
	"strconv"
	"strings"
)

// ValidPattern reports whether pattern has no empty token, and ">" only as its last token.
func ValidPattern(pattern string) bool {
	previous := ""
	for token := range strings.SplitSeq(pattern, ".") {
		if token == "" || previous == ">" {
			return false
		}
		previous = token
	}
	return true
}

// Literal reports whether no token is empty or a wildcard.
func Literal(pattern string) bool {
	for token := range strings.SplitSeq(pattern, ".") {
		if token == "" || token == "*" || token == ">" {
			return false
		}
	}
	return true
}

// JSONPrefix, before a subject or pattern, selects its typed events as JSON.
const JSONPrefix = "$FLOE.JSON."

// Reserved reports whether the subject of a topic begins with [JSONPrefix].
func Reserved(name string) bool {
	return strings.HasPrefix(name, JSONPrefix) && name != JSONPrefix // a final dot is escaped
}

// emptyName is the subject of the topic whose name is empty.
const emptyName = "%"

// Append appends the subject of a topic: the topic's name, with each byte that a literal subject does not allow at that
// position escaped as %XX. No two names share a subject.
func Append(dst []byte, name string) []byte {
	if name == "" {
		return append(dst, emptyName...)
	}
	for i := range len(name) {
		if c := name[i]; ordinary(c) || !needsEscape(name, i) {
			dst = append(dst, c)
		} else {
			dst = append(dst, '%', hexDigits[c>>4], hexDigits[c&15])
		}
	}
	return dst
}

const hexDigits = "0123456789ABCDEF"

func ordinary(c byte) bool { return c > '.' && c != '>' && c != 0x7f }

func needsEscape(name string, i int) bool {
	first, last := i == 0 || name[i-1] == '.', i == len(name)-1
	switch name[i] {
	case '.':
		return first || last
	case '*', '>':
		return first && (last || name[i+1] == '.')
	case '%':
		return name == emptyName || isEscape(name[i:])
	}
	return name[i] <= ' ' || name[i] == 0x7f
}

func isEscape(s string) bool {
	return len(s) >= 3 && s[0] == '%' && strings.IndexByte(hexDigits, s[1]) >= 0 && strings.IndexByte(hexDigits, s[2]) >= 0
}

// TopicName reverses [Append]. It reports false if no name has that subject.
func TopicName(subject []byte) (name string, ok bool) {
	return topicName(string(subject)) // this is inlined, so that a short name can stay on the caller's stack
}

func topicName(subject string) (name string, ok bool) {
	if isVerbatim(subject) {
		return subject, true
	}
	if subject == emptyName {
		return "", true
	}
	name = unescape(subject)
	return name, string(Append(make([]byte, 0, 128), name)) == subject
}

// isVerbatim reports whether a subject is also the name of its topic.
func isVerbatim(subject string) bool {
	for i := range len(subject) {
		if !ordinary(subject[i]) && needsEscape(subject, i) {
			return false
		}
	}
	return subject != ""
}

func unescape(s string) string {
	var name []byte
	for i := 0; i < len(s); i++ {
		c := uint64(s[i])
		if isEscape(s[i:]) {
			c, _ = strconv.ParseUint(s[i+1:i+3], 16, 8)
			i += 2
		}
		name = append(name, byte(c))
	}
	return string(name)
}
