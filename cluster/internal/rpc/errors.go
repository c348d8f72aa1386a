package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"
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
	CodeOutdated      = "outdated"
	codeOtherNode     = "other_node"
)

// Error is a refusal by the handler of a request, on this node or another. Users see it as a *cluster.Refused.
type Error struct {
	Code, Text string
	// notLeader distinguishes ErrNotLeader from the refusal of a leader that cannot serve, which has the same code.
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

// Unsent returns an error that wraps cause, and for which [NotSent] is true.
func Unsent(cause error) error { return &notSentError{cause} }

type notSentError struct{ error }

func (e *notSentError) NotSent() bool { return true }
func (e *notSentError) Unwrap() error { return e.error }

// Starting reports whether a call failed because the peer port is open but does not accept calls yet.
func Starting(err error) bool {
	var e interface{ NotNow() bool }
	return errors.As(err, &e) && e.NotNow()
}

// Listening reports whether a call failed although a process listens at the address, because one side rejects the
// other.
func Listening(err error) bool {
	var e interface{ Answers() bool }
	return errors.As(err, new(*Error)) || errors.As(err, &e) && e.Answers() && !Starting(err)
}

// HungUp reports whether a call failed because the address accepted the connection and closed it without a response, as
// a peer port does that does not admit this host.
func HungUp(err error) bool {
	var e interface{ HungUp() bool }
	return errors.As(err, &e) && e.HungUp()
}

// Stalled reports whether a call failed because the address accepted the connection and then stayed silent.
func Stalled(err error) bool {
	var e interface{ Answers() bool }
	return errors.As(err, &e) && !e.Answers()
}

// Explain returns a human-readable reason for a failed call. It omits whatever differs between attempts, such as the
// local port or the time, so that a repeated failure is logged only once.
func Explain(err error) string {
	var invalid x509.CertificateInvalidError
	var rejected *tls.CertificateVerificationError
	var dns *net.DNSError
	var op *net.OpError
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused, so floe is not running there"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert != nil:
		return explainValidity(invalid.Cert, time.Now())
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "its certificate is from a CA that is not in this node's --tls-ca; " +
			"all nodes need certificates (--tls-cert) from one CA"
	case errors.As(err, &rejected):
		return "this node rejects its certificate: " + rejected.Err.Error()
	case errors.As(err, new(tls.RecordHeaderError)):
		return "it does not speak TLS: it was started without --tls-ca, --tls-cert and --tls-key, " +
			"and this node with them, or it is not a floe peer port (7400 by default)"
	case errors.As(err, &dns):
		return fmt.Sprintf("the name %s cannot be resolved: %s", dns.Name, dns.Err)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded), CodeOf(err) == "deadline":
		return "no response, so its process hangs, or its machine or the network is down"
	case errors.As(err, &op) && op.Op == "remote error": // a TLS alert from the peer; crypto/tls exports no type for it
		text := "it rejects this node's certificate: " + op.Err.Error()
		if strings.Contains(text, "unknown certificate authority") {
			text += "; the CA of this node's --tls-cert is not in its --tls-ca, " +
				"and all nodes need certificates from one CA"
		}
		if strings.Contains(text, "expired certificate") { // also the alert for one that is not valid yet
			text += "; if that is still valid, check the other node's clock"
		}
		return text
	case errors.As(err, &op):
		return op.Err.Error()
	case Starting(err):
		return "it is starting or stopping"
	}
	return trimCallContext(err.Error())
}

// WrongPort reports whether err shows that the address is another port than a peer port. Its text then has the remedy.
func WrongPort(err error) bool {
	var marked interface{ WrongPort() bool }
	return errors.As(err, &marked) && marked.WrongPort()
}

// explainValidity describes a certificate that is not valid at the time now.
func explainValidity(c *x509.Certificate, now time.Time) string {
	if now.Before(c.NotBefore) {
		return "its certificate is not valid before " + c.NotBefore.UTC().Format(time.RFC3339) + ": compare the clocks"
	}
	return "its certificate expired " + c.NotAfter.UTC().Format(time.RFC3339) + ": renew it there"
}
