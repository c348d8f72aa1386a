package routing

import (
	"iter"
	"strings"
)

// maxFields is the maximum number of fields into which RMR splits a record. The last field holds the remainder.
const maxFields = 128

// line is one line of a text, without surrounding white space.
type line struct {
	field
	number int // one-based
}

// field is a substring of a line, with its position.
type field struct {
	text   string
	column int // one-based byte offset in the line
}

// isBlank is C's isspace in the C locale.
func isBlank(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

func (f field) trim() field {
	i, j := 0, len(f.text)
	for i < j && isBlank(f.text[i]) {
		i++
	}
	for j > i && isBlank(f.text[j-1]) {
		j--
	}
	return field{f.text[i:j], f.column + i}
}

// hashRole classifies the first # in a field.
type hashRole uint8

const (
	noHash  hashRole = iota
	comment          // # follows white space and starts a comment
	glued            // # follows text or starts the field, and is kept as data
)

// clip removes surrounding white space and a comment, like clip in RMR's rt_generic_static.c: only the first # of a
// field can start a comment, and a field that starts with # even keeps its trailing white space.
func (f field) clip() (field, hashRole) {
	t := f.trim()
	i := strings.IndexByte(t.text, '#')
	switch {
	case i == 0:
		return field{f.text[t.column-f.column:], t.column}, glued
	case i < 0:
		return t, noHash
	case !isBlank(t.text[i-1]):
		return t, glued
	}
	f = t
	f.text = f.text[:i]
	return f.trim(), comment
}

// split splits f at sep and appends at most limit parts to dst. The last part holds the remainder. An empty field has
// no parts.
func (f field) split(dst []field, sep byte, limit int) []field {
	if f.text == "" {
		return dst
	}
	for n := 1; n < limit; n++ {
		i := strings.IndexByte(f.text, sep)
		if i < 0 {
			break
		}
		dst = append(dst, field{f.text[:i], f.column})
		f.text, f.column = f.text[i+1:], f.column+i+1
	}
	return append(dst, f)
}

// lines yields the trimmed lines of text up to its first NUL. Lines end with LF or, if cr is set, also with CR or CRLF.
func lines(text string, cr bool) iter.Seq[line] {
	if i := strings.IndexByte(text, 0); i >= 0 {
		text = text[:i]
	}
	ends := "\n"
	if cr {
		ends = "\r\n"
	}
	return func(yield func(line) bool) {
		for n := 1; text != ""; n++ {
			i := strings.IndexAny(text, ends)
			rest := ""
			l := text
			if i >= 0 {
				l, rest = text[:i], text[i+1:]
				if cr && text[i] == '\r' {
					rest = strings.TrimPrefix(rest, "\n")
				}
			}
			if !yield(line{field{l, 1}.trim(), n}) {
				return
			}
			text = rest
		}
	}
}

// atoi matches glibc's atoi: it reads optional white space, a sign and digits, and ignores the rest. The value
// saturates at 64 bits and is then truncated to 32. Text without digits is 0.
func atoi(s string) int32 {
	s = field{text: s}.trim().text
	negative := false
	if s != "" && (s[0] == '-' || s[0] == '+') {
		negative = s[0] == '-'
		s = s[1:]
	}
	n := uint64(0)
	for i := 0; i < len(s) && s[i] >= '0' && s[i] <= '9'; i++ {
		n = n*10 + uint64(s[i]-'0')
		if n >= 1<<63 {
			return saturated(negative)
		}
	}
	if negative {
		n = -n
	}
	return int32(uint32(n))
}

func saturated(negative bool) int32 {
	if negative {
		return 0 // the low 32 bits of math.MinInt64
	}
	return -1 // the low 32 bits of math.MaxInt64
}
