package slice

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// maxQuoted limits a path or another error that an error quotes, in bytes.
const maxQuoted = 300

// path is the position of a value within the parameters.
type path []step

// step is a member, or if the name is empty, an element.
type step struct {
	name  string
	index int
}

// fail unwinds with an error that starts with the path. The error's text is one line of UTF-8, which a protocol can
// carry in a header, whatever it quotes.
func (p path) fail(format string, args ...any) {
	p.failWith(errors.New(printable(fmt.Sprintf(format, args...))))
}

func (p path) failWith(err error) {
	if len(p) > 0 {
		err = fmt.Errorf("%s: %w", p, err)
	}
	panic(failure{err})
}

// String returns a form such as a.b[2].c, without its middle if it is long.
func (p path) String() string {
	var b strings.Builder
	for _, s := range p {
		if s.name == "" {
			fmt.Fprintf(&b, "[%d]", s.index)
		} else {
			fmt.Fprintf(&b, ".%.100s", s.name)
		}
	}
	return printable(abridge(strings.TrimPrefix(b.String(), ".")))
}

// abridge leaves out the middle of a long text.
func abridge(text string) string {
	if len(text) <= maxQuoted {
		return text
	}
	return strings.ToValidUTF8(text[:maxQuoted/2]+"…"+text[len(text)-maxQuoted/2:], "")
}

// printable replaces control characters, and bytes that are not UTF-8.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}
