package rpc

import (
	"errors"
	"fmt"
)

// Error codes that nodes send each other.
const (
	CodeDuplicate     = "duplicate_id"
	CodeOtherCluster  = "other_cluster"
	CodeVersion       = "version"
	CodeAlready       = "already_member"
	CodeUnknownNode   = "unknown_node"
	CodeQuorum        = "would_lose_quorum"
	CodeLastNode      = "last_node"
	CodeNotVoter      = "not_voter"
	CodeLagging       = "lagging"
	CodeUnchanged     = "unchanged"
	CodeNotMember     = "not_member"
	CodeUnknownMethod = "unknown_method"
	CodeNoSpace       = "no_space"
	CodeToken         = "join_token"
	CodeKeys          = "gossip_keys"
	CodeNotLeader     = "not_leader"
	CodeUnknown       = "outcome_unknown"
	CodeInvalid       = "invalid"
	CodeNoCluster     = "no_cluster"
	CodeNoQuorum      = "no_quorum"
	codeOtherNode     = "other_node"
)

// Error is a refusal by the handler of a request, on this node or another. Users see it as a *cluster.Refused.
type Error struct {
	Code, Text string
	// notLeader distinguishes ErrNotLeader from a leader that cannot serve, which has the same code.
	notLeader bool
}

// ErrNotLeader means that a request was not submitted to Raft, because the node is not the leader.
var ErrNotLeader = &Error{Code: CodeNotLeader, Text: textNotLeader, notLeader: true}

// Refuse returns an *Error with a formatted text.
func Refuse(code, format string, args ...any) error {
	return &Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Text }

// ErrorCode returns the code, which the transport sends to the caller.
func (e *Error) ErrorCode() string { return e.Code }

// Is reports whether target is an *Error with the same code.
func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}

// CodeOf returns the code that err carries, or "".
func CodeOf(err error) string {
	var coded interface{ ErrorCode() string }
	if errors.As(err, &coded) {
		return coded.ErrorCode()
	}
	return ""
}

// IsNotLeader reports whether err is ErrNotLeader, on this node or as the response of another.
func IsNotLeader(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.notLeader
}

// UnknownOutcome means that a change was submitted to Raft and may or may not take effect. It does not unwrap, because
// its cause could be mistaken for a definite failure. Users see it as a *cluster.Unknown.
type UnknownOutcome struct{ Cause error }

func (e *UnknownOutcome) Error() string {
	return fmt.Sprintf("outcome unknown: the change was handed to Raft, then: %v", e.Cause)
}

// NotSent reports whether a failed call certainly reached no handler.
func NotSent(err error) bool {
	var e interface{ NotSent() bool }
	return errors.As(err, &e) && e.NotSent()
}

type notSentError struct{ error }

func (e *notSentError) NotSent() bool { return true }
func (e *notSentError) Unwrap() error { return e.error }
