package command

import (
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"

	"floe/cmd/node/internal/cli/console"
)

// PrintWarnings prints each warning on stderr.
func (s *Session) PrintWarnings(warnings []string) {
	for _, text := range warnings {
		console.Fprintf(s.Err, "warning: %s\n", text)
	}
}

// Data prepares a payload, a route table or JSON for stdout: unchanged for a pipe or file, and escaped for a terminal.
// Escaping does not change the value of JSON.
func (s *Session) Data(text string) console.Verbatim {
	if safe := console.PrintableLines(text); string(safe) == text || console.WritesToTerminal(s.Out) {
		return safe
	}
	return console.Verbatim(text)
}

// Print writes v as JSON if --json is set, and otherwise calls text.
func (s *Session) Print(v any, text func()) error {
	s.Meter.Stop()
	if !s.JSON {
		s.outErr = nil
		text()
		return s.outErr
	}
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	_, err = console.Fprintf(s.Out, "%s\n", s.Data(string(b)))
	return err
}

// HintIfEmpty prints a hint to stderr if a list has no items, and reports whether it did. It prints nothing with --json
// or if stdout is not a terminal.
func (s *Session) HintIfEmpty(found int, text string) bool {
	if found > 0 || s.JSON || !console.WritesToTerminal(s.Out) {
		return false
	}
	if s.Shell {
		text = strings.ReplaceAll(text, "floe ", "")
	}
	fmt.Fprintln(s.Err, text)
	return true
}

// Linef prints one line of human-readable output.
func (s *Session) Linef(format string, args ...any) {
	console.Fprintf(checkedOut{s}, format+"\n", args...)
}

// PrintEach prints one line for each item.
func (s *Session) PrintEach(format string, items []string) {
	for _, item := range items {
		s.Linef(format, item)
	}
}

// Columns starts a left-aligned table on stdout. The caller writes the rows and flushes it.
func (s *Session) Columns(head string) *tabwriter.Writer {
	w := tabwriter.NewWriter(checkedOut{s}, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, head)
	return w
}

// Warn prints err to stderr. In a script, it adds the line number.
func (s *Session) Warn(kind string, err error) {
	where := ""
	if s.Line > 0 {
		where = fmt.Sprintf("line %d: ", s.Line)
	}
	console.Fprintf(s.Err, "%s%s: %v\n", where, kind, console.ErrorText(err))
}

// PrintJSONLine writes a value as one line of JSON.
func (s *Session) PrintJSONLine(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = console.Fprintf(s.Out, "%s\n", s.Data(string(b)))
	return err
}

// checkedOut writes to standard output, and keeps the first error for [Session.Print].
type checkedOut struct{ *Session }

func (o checkedOut) Write(b []byte) (int, error) {
	n, err := o.Out.Write(b)
	if err != nil && o.outErr == nil {
		o.outErr = err
	}
	return n, err
}
