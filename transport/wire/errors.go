package wire

import (
	"context"
	"errors"
	"fmt"
)

// ErrClosed means that the client, port or stream was closed locally.
var ErrClosed = errors.New("closed")

// NotNowError means that the peer's port is open but is not serving this kind of connection, because the peer is
// starting or shutting down.
type NotNowError struct{ Kind string }

// Error implements error.
func (e *NotNowError) Error() string {
	return "peer does not serve " + e.Kind + " connections now"
}

// NotNow returns true. It is a marker method, like [NotSentError.NotSent].
func (e *NotNowError) NotNow() bool { return true }

// UnwelcomeError means that the TCP connection to Addr succeeded but the handshake failed. Err is the cause.
type UnwelcomeError struct {
	Addr string
	Err  error
}

// Error implements error.
func (e *UnwelcomeError) Error() string { return fmt.Sprintf("peer %s: %v", e.Addr, e.Err) }

// Unwrap returns the reason.
func (e *UnwelcomeError) Unwrap() error { return e.Err }

// Answers reports whether the peer reacted to the handshake. It returns false after a timeout or cancellation.
func (e *UnwelcomeError) Answers() bool {
	return !errors.Is(e.Err, context.DeadlineExceeded) && !errors.Is(e.Err, context.Canceled)
}

// NotSentError means that the request did not reach a handler, so it is safe to retry on any node. Err is the cause.
type NotSentError struct {
	Addr, Method string
	Err          error
}

// Error implements error.
func (e *NotSentError) Error() string {
	why := e.Err.Error()
	if errors.Is(e.Err, context.DeadlineExceeded) {
		why = "no connection in time; is it the peer port of a node (7400 unless --peer says otherwise)?"
	}
	return fmt.Sprintf("call %s at %s: not sent: %s", e.Method, e.Addr, why)
}

// Unwrap returns the reason.
func (e *NotSentError) Unwrap() error { return e.Err }

// NotSent returns true. It lets other packages recognize this error without importing wire.
func (e *NotSentError) NotSent() bool { return true }

// UnknownOutcomeError means that the request was at least partly written, but no reply arrived. The request may have
// been executed. Err is the cause.
type UnknownOutcomeError struct {
	Addr, Method string
	Err          error
}

// Error implements error.
func (e *UnknownOutcomeError) Error() string {
	return fmt.Sprintf("call %s at %s: outcome unknown: %v", e.Method, e.Addr, e.Err)
}

// Unwrap returns the reason.
func (e *UnknownOutcomeError) Unwrap() error { return e.Err }

// OutcomeUnknown returns true. It is a marker method, like [NotSentError.NotSent].
func (e *UnknownOutcomeError) OutcomeUnknown() bool { return true }

// RemoteError is an error returned by a remote handler or by the other end of a stream. Text is the original error's
// message. Code is the result of its ErrorCode() string method, if it has one, and lets the caller rebuild a typed
// error.
type RemoteError struct {
	Code, Text string
}

// Codes that this package assigns to errors without an ErrorCode method.
const (
	CodeDeadline = "deadline"  // context.DeadlineExceeded
	CodeCanceled = "canceled"  // context.Canceled
	CodeTooLarge = "too_large" // a reply over the frame limit
)

// Error returns the remote text, or the code if the text is empty.
func (e *RemoteError) Error() string {
	if e.Text == "" {
		return "remote error " + e.Code
	}
	return e.Text
}

// ErrorCode returns Code, so that the code survives when the error is forwarded.
func (e *RemoteError) ErrorCode() string { return e.Code }

// codeMax is the maximum length of a code or name, which is encoded with a one-byte length.
const codeMax = 255

// toRemote converts err to the form that is sent to the peer.
func toRemote(err error) *RemoteError {
	return &RemoteError{Code: clip(errorCode(err), codeMax), Text: err.Error()}
}

func errorCode(err error) string {
	var coded interface{ ErrorCode() string }
	switch {
	case errors.As(err, &coded):
		return coded.ErrorCode()
	case errors.Is(err, context.DeadlineExceeded):
		return CodeDeadline
	case errors.Is(err, context.Canceled):
		return CodeCanceled
	}
	return ""
}

func clip(s string, n int) string { return s[:min(len(s), n)] }
