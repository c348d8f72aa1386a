package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"floe/transport/http/api"
)

// verbatim is text that sprintf must not escape: floe's own layout or colours,
// or data for another program.
type verbatim string

// sprintf is fmt.Sprintf for command output. Arguments may hold what users wrote,
// so their text is escaped; line breaks and tabs belong in the format.
func sprintf(format string, args ...any) string {
	if false {
		return fmt.Sprintf(format, args...) // has go vet check the callers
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

// fprintf writes what sprintf returns.
func fprintf(w io.Writer, format string, args ...any) (int, error) {
	return io.WriteString(w, sprintf(format, args...))
}

// escaped formats a value as usual, and escapes the result.
type escaped struct{ value any }

// Format implements fmt.Formatter.
func (e escaped) Format(f fmt.State, verb rune) {
	_, _ = io.WriteString(f, api.Printable(fmt.Sprintf(fmt.FormatString(f, verb), e.value)))
}

// printableLines escapes a text but keeps its line breaks.
func printableLines(text string) verbatim {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = api.Printable(lines[i])
	}
	return verbatim(strings.Join(lines, "\n"))
}

// errorText escapes an error. Only local errors may have several lines.
func errorText(err error) verbatim {
	if errors.As(err, new(*api.Error)) {
		return verbatim(api.Printable(err.Error()))
	}
	return printableLines(err.Error())
}

// data is a payload, a route table or JSON: exact for a pipe or file, and escaped
// for a terminal. The escapes do not change the value of JSON.
func (s *session) data(text string) verbatim {
	if safe := printableLines(text); string(safe) == text || showsTerminal(s.out) {
		return safe
	}
	return verbatim(text)
}
