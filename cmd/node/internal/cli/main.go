// Package cli is the command line: flags and configuration files, the table of
// commands, and the admin shell.
package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"floe/transport/http/api"
)

// Main runs the command line of the process and exits. release is the version
// that the linker set, if any.
func Main(release string) {
	version = release
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	code := run(ctx, os.Args[1:], stdio{os.Stdin, os.Stdout, os.Stderr, os.LookupEnv, os.Environ()})
	stop()
	os.Exit(code)
}

// stdio is what a command reads and writes, and its environment.
type stdio struct {
	in  io.Reader
	out io.Writer
	err io.Writer
	env func(name string) (value string, found bool)
	// environ is the whole environment, NAME=VALUE each.
	environ []string
}

// run runs one command line and returns its exit code.
func run(ctx context.Context, args []string, std stdio) int {
	root := newRoot(std)
	args, err := iceBoxArgs(root, args, std)
	root.SetArgs(settleNumbers(root, settleBare(args)))
	if completes(args) {
		plainUsage(root)
	}
	if err == nil {
		err = helpOfNothing(root, args)
	}
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if err == nil {
		return api.ExitDone
	}
	var silent *exitError
	if errors.As(err, &silent) {
		return silent.code
	}
	fprintf(std.err, "error: %v\n", errorText(err))
	code := exitCode(err)
	if code == api.ExitUsage {
		fprintf(std.err, "type `%s --help` for more\n", usedCommand(root, args))
	}
	return code
}
