package command

import "io"

// Process holds a command's standard streams and environment, and what it must know of the whole program.
type Process struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
	Env func(name string) (value string, found bool)
	// Environ is the complete environment, as in os.Environ.
	Environ []string

	// Commands returns the table of all commands, and Version is that of the binary. The root sets both.
	Commands func() []*Spec
	Version  string
}
