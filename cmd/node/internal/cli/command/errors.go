package command

import (
	"errors"
	"fmt"
	"net"

	"floe/cluster/logstore"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
)

// IsNoNode reports whether err means that no connection to a node could be opened. It is false if something responded,
// such as a node with an untrusted certificate.
func IsNoNode(err error) bool {
	failed, ok := errors.AsType[*api.Error](err)
	if !ok || failed.Kind != api.Unreachable {
		return false
	}
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

// failure wraps the error of a command that ran. Any other error from cobra is a usage error.
type failure struct{ error }

func (f failure) Unwrap() error { return f.error }

// Failure marks err as the error of a command that ran, so that it does not count as a usage error.
func Failure(err error) error { return failure{err} }

// IsFailure reports whether err was marked by [Failure].
func IsFailure(err error) bool { return errors.As(err, new(failure)) }

// UsageError reports an invalid command line.
type UsageError struct{ text string }

func (e *UsageError) Error() string { return e.text }

// Usagef returns a *UsageError with a formatted message.
func Usagef(format string, args ...any) error {
	return &UsageError{fmt.Sprintf(format, args...)}
}

// ExitError sets the exit code of a command that has already printed its error.
type ExitError struct{ Code int }

func (e *ExitError) Error() string { return fmt.Sprintf("exit status %d", e.Code) }

// ExitCode maps an error to the exit code. API errors have the code of their kind, other failures of a command have 1,
// and errors from before the command ran have 2.
func ExitCode(err error) int {
	var kind *api.Error
	switch {
	case errors.As(err, new(*UsageError)), errors.As(err, new(server.ConfigError)):
		return api.ExitUsage
	case errors.As(err, &kind):
		return kind.Kind.Exit()
	case errors.As(err, new(*logstore.FailedError)):
		return api.ExitStorage
	case IsFailure(err):
		return api.ExitRefused
	}
	return api.ExitUsage
}
