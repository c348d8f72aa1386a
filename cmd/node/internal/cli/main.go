// Package cli implements the floe command line and the floe admin shell.
//
// Start reading at command.go: one table of commands drives the cobra tree (root.go), the shell (shell.go), completion
// and the generated reference. A command runs in a session (session.go), which holds the HTTP client and prints
// results. Most other files each hold one family of commands.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"floe/cluster/logstore"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
)

// Main runs the command line of the process and exits. release is the version set by the linker, if any.
func Main(release string) {
	version = release
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// A second signal kills the process, unless it is a duplicate of the first.
	context.AfterFunc(ctx, func() { time.AfterFunc(duplicateSignalWindow, stop) })
	code := run(ctx, os.Args[1:], stdio{os.Stdin, os.Stdout, os.Stderr, os.LookupEnv, os.Environ()})
	os.Exit(code)
}

// stdio holds a command's standard streams and environment.
type stdio struct {
	in  io.Reader
	out io.Writer
	err io.Writer
	env func(name string) (value string, found bool)
	// environ is the complete environment, as in os.Environ.
	environ []string
}

// run runs one command line and returns its exit code.
func run(ctx context.Context, args []string, std stdio) int {
	root := newRoot(std)
	if len(args) > 0 && (args[0] == "--version" || args[0] == "-v") {
		args = args[:1] // the flag overrides a command
	}
	args, err := iceBoxArgs(root, args, std)
	if err == nil && usedCommand(root, args) == "floe start" { // before cobra reads the settings
		err = protectNodeProcess(std)
	}
	root.SetArgs(protectNegativeNumbers(root, joinOptionalValues(inspectAsFile(root, args))))
	if isCompletionRequest(args) {
		plainUsage(root)
	}
	if err == nil {
		err = checkHelpTopic(root, args)
	}
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if err == nil {
		return api.ExitDone
	}
	if exit, ok := errors.AsType[*exitError](err); ok {
		return exit.code
	}
	fprintf(std.err, "error: %v\n", errorText(err))
	code := exitCode(err)
	if code == api.ExitUsage {
		fprintf(std.err, "type `%s --help` for more\n", usedCommand(root, args))
	}
	return code
}

// failure wraps the error of a command that ran. Any other error from cobra is a usage error.
type failure struct{ error }

func (f failure) Unwrap() error { return f.error }

// usageError reports an invalid command line.
type usageError struct{ text string }

func (e *usageError) Error() string { return e.text }

func usagef(format string, args ...any) error {
	return &usageError{fmt.Sprintf(format, args...)}
}

// exitError sets the exit code of a command that has already printed its error.
type exitError struct{ code int }

func (e *exitError) Error() string { return fmt.Sprintf("exit status %d", e.code) }

// exitCode maps an error to the exit code. API errors have the code of their kind, other failures of a command have 1,
// and errors from before the command ran have 2.
func exitCode(err error) int {
	var kind *api.Error
	switch {
	case errors.As(err, new(*usageError)), errors.As(err, new(server.ConfigError)):
		return api.ExitUsage
	case errors.As(err, &kind):
		return kind.Kind.Exit()
	case errors.As(err, new(*logstore.FailedError)):
		return api.ExitStorage
	case errors.As(err, new(failure)):
		return api.ExitRefused
	}
	return api.ExitUsage
}

// usedCommand returns the path of the command named by args, or that of the root if there is none.
func usedCommand(root *cobra.Command, args []string) string {
	if len(args) > 0 && args[0] == "help" {
		args = args[1:]
	}
	if cmd, _, err := root.Find(args); err == nil {
		return cmd.CommandPath()
	}
	return root.CommandPath()
}
