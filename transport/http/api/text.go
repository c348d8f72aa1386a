package api

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/segmentio/asm/ascii"
)

// Printable escapes user-supplied text so that it is one line and safe to show on a terminal. Control characters, and
// characters that are invisible or reorder text, become \n, \t or \uXXXX, as on the web page. Bytes that are not UTF-8
// become \xXX. Nothing else is changed, so Printable is idempotent.
func Printable(text string) string {
	if ascii.ValidPrintString(text) || utf8.ValidString(text) && !strings.ContainsFunc(text, invisible) {
		return text
	}
	var b strings.Builder
	for text != "" {
		r, n := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case invisible(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
		text = text[n:]
	}
	return b.String()
}

func invisible(r rune) bool {
	switch {
	case r < utf8.RuneSelf:
		return unicode.IsControl(r)
	case r > 0xffff || unicode.Is(unicode.Join_Control, r): // needed to write emoji and some scripts
		return false
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp,
		unicode.Other_Default_Ignorable_Code_Point, unicode.Noncharacter_Code_Point)
}

// Plural formats a count with its noun: "1 topic", "2 topics".
func Plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}
