package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"floe/transport/http/api"
)

// verbatim is text that sprintf must not escape: floe's own layout or colours, or data for another program.
type verbatim string

// sprintf is fmt.Sprintf for command output. Arguments may contain user-supplied text, so their control characters are
// escaped. Line breaks and tabs therefore belong in the format.
func sprintf(format string, args ...any) string {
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

// fprintf is fmt.Fprintf with the escaping of sprintf.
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

// errorText escapes an error message. Line breaks are kept only in local errors, not in those from a node.
func errorText(err error) verbatim {
	if errors.As(err, new(*api.Error)) {
		return verbatim(api.Printable(err.Error()))
	}
	return printableLines(err.Error())
}

// data prepares a payload, a route table or JSON for stdout: unchanged for a pipe or file, and escaped for a terminal.
// Escaping does not change the value of JSON.
func (s *session) data(text string) verbatim {
	if safe := printableLines(text); string(safe) == text || writesToTerminal(s.out) {
		return safe
	}
	return verbatim(text)
}
