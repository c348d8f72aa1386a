// Command suite implements scripts/jepsen, which tests floe under injected faults, and scripts/cluster and
// scripts/fault, which start a cluster and inject faults manually. Start reading at run.execute in run.go and at judge
// in judge.go. DESIGN.md describes the faults, workloads and checks.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
)

// Exit codes.
const (
	exitOK          = 0
	exitBroken      = 1 // a guarantee is broken, or the run could not be completed
	exitUsage       = 2
	exitInterrupted = 130
)

// errUsage is wrapped by errors in the command line.
var errUsage = errors.New("usage")

// inputError is a mistake in a scenario or in another input, to which the usage text would add nothing.
type inputError struct{ error }

func (e *inputError) Unwrap() error { return e.error }

// errBroken means that a check failed. The report names the broken guarantee.
var errBroken = errors.New("a guarantee is broken")

func main() {
	lab.ServeWire()
	lab.ServeTracer()
	// Ctrl-C also ends the reader of a pipeline. Writing to it must not kill this process before it has cleaned up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := dispatch(ctx, os.Args[1:])
	interrupted := ctx.Err() != nil
	stop()
	os.Exit(exitCode(err, interrupted))
}

func dispatch(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("%w: jepsen, cluster or fault", errUsage)
	}
	if text, asked := help(args); asked {
		fmt.Println(text)
		return nil
	}
	switch args[0] {
	case "jepsen":
		return jepsen(ctx, args[1:])
	case "cluster":
		return clusterCommand(ctx, args[1:])
	case "fault":
		return faultCommand(args[1:])
	}
	return fmt.Errorf("%w: unknown command %q", errUsage, args[0])
}

// help returns the command's usage text, and whether the arguments request it.
func help(args []string) (text string, asked bool) {
	asked = slices.ContainsFunc(args[1:min(len(args), 4)], func(a string) bool { return a == "-h" || a == "--help" })
	return map[string]string{"jepsen": jepsenHelp(), "cluster": clusterUsage, "fault": faultUsage}[args[0]], asked
}

func exitCode(err error, interrupted bool) int {
	leftBehind := cleanupErrors(err)
	_, badInput := errors.AsType[*inputError](err)
	switch {
	case interrupted && leftBehind != nil:
		fmt.Fprintln(os.Stderr, "interrupted;", leftBehind)
		return exitInterrupted
	case interrupted:
		fmt.Fprintln(os.Stderr, "interrupted; everything is healed and removed")
		return exitInterrupted
	case err == nil:
		return exitOK
	case errors.Is(err, errBroken):
		return exitBroken
	case errors.Is(err, errUsage):
		fmt.Fprintln(os.Stderr, err)
		return exitUsage
	}
	fmt.Fprintln(os.Stderr, "error:", err)
	if badInput {
		return exitUsage
	}
	return exitBroken
}

// cleanupErrors returns the parts of err that tell what is left behind in a user's cluster, or nil.
func cleanupErrors(err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var errs []error
		for _, part := range joined.Unwrap() {
			errs = append(errs, cleanupErrors(part))
		}
		return errors.Join(errs...)
	}
	if left, ok := errors.AsType[*nemesis.CleanupError](err); ok {
		return left
	}
	return nil
}
