package console

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/segmentio/asm/ascii"
)

// StreamName returns the name of a file argument for messages: stream if the argument is "-".
func StreamName(path, stream string) string {
	if path == "-" {
		return stream
	}
	return path
}

// SizeText formats a size in bytes, or from 1 MiB in MiB.
func SizeText(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d bytes", bytes)
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
}

// LineText returns b unchanged if it is a single line of text, and in hexadecimal otherwise.
func LineText(b []byte) string {
	if !IsText(b, "\t") {
		return fmt.Sprintf("hex:%x", b)
	}
	return string(b)
}

// IsText reports whether b is UTF-8 without control characters other than the given ones.
func IsText(b []byte, controls string) bool {
	return ascii.ValidPrint(b) || utf8.Valid(b) && !strings.ContainsFunc(string(b), func(r rune) bool {
		return r < ' ' && !strings.ContainsRune(controls, r)
	})
}
