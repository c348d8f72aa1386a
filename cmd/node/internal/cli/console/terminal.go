package console

import (
	"io"
	"os"

	"golang.org/x/term"
)

// WritesToTerminal reports whether out is a terminal.
func WritesToTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// ControllingTerminal is the input for questions after a command has read its data from stdin.
type ControllingTerminal struct{ *os.File }

// IsTerminal reports whether a user can answer questions on in.
func IsTerminal(in io.Reader) bool {
	if _, ok := in.(ControllingTerminal); ok {
		return true
	}
	f, ok := in.(*os.File)
	if !ok {
		return false
	}
	return f == os.Stdin && term.IsTerminal(int(f.Fd()))
}
