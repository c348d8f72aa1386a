package console

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"floe/transport/http/api"
)

// Verbatim is text that Sprintf must not escape: floe's own layout or colours, or data for another program.
type Verbatim string

// Sprintf is fmt.Sprintf for command output. Arguments may contain user-supplied text, so their control characters are
// escaped. Line breaks and tabs therefore belong in the format.
func Sprintf(format string, args ...any) string {
	if false {
		return fmt.Sprintf(format, args...) // makes go vet check the callers' format strings
	}
	safe := make([]any, len(args))
	for i, arg := range args {
		switch arg.(type) {
		case string, []byte, []string, error, fmt.Stringer:
			arg = escaped{arg}
		}
		safe[i] = arg
	}
	return fmt.Sprintf(format, safe...)
}

// Fprintf is fmt.Fprintf with the escaping of Sprintf.
func Fprintf(w io.Writer, format string, args ...any) (int, error) {
	return io.WriteString(w, Sprintf(format, args...))
}

// escaped formats a value as usual, and escapes the result.
type escaped struct{ value any }

// Format implements fmt.Formatter.
func (e escaped) Format(f fmt.State, verb rune) {
	_, _ = io.WriteString(f, api.Printable(fmt.Sprintf(fmt.FormatString(f, verb), e.value)))
}

// PrintableLines escapes a text but keeps its line breaks.
func PrintableLines(text string) Verbatim {
	if !strings.Contains(text, "\n") {
		return Verbatim(api.Printable(text))
	}

	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = api.Printable(lines[i])
	}
	return Verbatim(strings.Join(lines, "\n"))
}

// ErrorText escapes an error message. Line breaks are kept only in local errors, not in those from a node.
func ErrorText(err error) Verbatim {
	if errors.As(err, new(*api.Error)) {
		return Verbatim(api.Printable(err.Error()))
	}
	return PrintableLines(err.Error())
}
