// Package cli implements the floe command line and the floe admin shell.
//
// Start reading at commands.go: one table of commands drives the cobra tree (root.go), the shell (shell.go), completion
// and the generated reference. Package command defines its rows, and the session in which a command runs.
//
// The rows come from one package for each family: graph, monitor, backup, member, node, rmr, event and security. Each
// may import only those after it.
package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/node"
	"floe/transport/http/api"
)

// Main runs the command line of the process and exits. release is the version set by the linker, if any.
func Main(release string) {
	version = release
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// A second signal kills the process, unless it is a duplicate of the first. A node survives SIGTERM; see
	// node.ProtectProcess.
	context.AfterFunc(ctx, func() { time.AfterFunc(command.DuplicateSignalWindow, stop) })
	code := Run(ctx, os.Args[1:], command.Process{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: os.LookupEnv, Environ: os.Environ()})
	os.Exit(code)
}

// Run runs one command line and returns its exit code.
func Run(ctx context.Context, args []string, std command.Process) int {
	std.Commands = Commands
	std.Version = binaryVersion()
	root := newRoot(std)
	if len(args) > 0 && (args[0] == "--version" || args[0] == "-v") {
		args = args[:1] // the flag overrides a command
	}
	args, err := node.IceBoxArgs(root, expandAlias(args), std)
	if err == nil && usedCommand(root, args) == "floe start" { // before cobra reads the settings
		err = node.ProtectProcess(std)
	}
	root.SetArgs(protectNegativeNumbers(root, flagvalue.JoinOptionalValues(args)))
	if isCompletionRequest(args) {
		prepareCompletion(root, std)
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
	if exit, ok := errors.AsType[*command.ExitError](err); ok {
		return exit.Code
	}
	console.Fprintf(std.Err, "error: %v\n", console.ErrorText(err))
	code := command.ExitCode(err)
	if code == api.ExitUsage {
		console.Fprintf(std.Err, "type `%s --help` for more\n", usedCommand(root, args))
	}
	return code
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
