package rpc

import (
	"errors"
	"strings"
)

// This file is the only place in the cluster packages that matches on floe's own error texts. Peers send these
// distinctions as text only, and released nodes match on the same texts, so they must not be reworded.
const (
	textNotLeader    = "this node is not the leader"
	textIsMember     = " is a member,"
	textRunning      = "is running"
	textUnresponsive = "does not answer"
	textNoSpace      = "no room for entries: "
)

// decodeRefusal converts the error of a call into an *Error if the remote handler refused the request.
func decodeRefusal(err error) error {
	code, text := CodeOf(err), err.Error()
	if code == "" || code == "deadline" || code == "canceled" {
		return err
	}
	return &Error{Code: code, Text: text, notLeader: code == CodeNotLeader && strings.HasSuffix(text, textNotLeader)}
}

// RefuseDuplicate refuses a join because a member has the id. The joining node adds the remedy.
func RefuseDuplicate(id, address string, running bool) error {
	status := textUnresponsive
	if running {
		status = textRunning
	}
	return Refuse(CodeDuplicate, "node %s%s at %s, which %s", id, textIsMember, address, status)
}

// DuplicateDetail returns the part of a CodeDuplicate refusal that describes the other member.
func DuplicateDetail(err error) string {
	if _, detail, found := strings.Cut(err.Error(), textIsMember); found {
		return detail
	}
	return " (" + err.Error() + ")"
}

// DuplicateStatus returns what a [DuplicateDetail] states about the other member. Both results may be false.
func DuplicateStatus(detail string) (running, unresponsive bool) {
	return strings.Contains(detail, textRunning), strings.Contains(detail, textUnresponsive)
}

// NoSpace returns a follower's response to entries for which it has no space. Raft's transport sends errors as text.
func NoSpace(cause error) error { return errors.New(textNoSpace + cause.Error()) }

// CutNoSpace returns the cause if err, which may be nil, is a follower's [NoSpace] response.
func CutNoSpace(err error) (cause string, ok bool) {
	if err == nil {
		return "", false
	}
	return strings.CutPrefix(err.Error(), textNoSpace)
}

// trimCallContext removes the method and the address that package wire, which cannot be imported here, puts before the
// cause of a failed call.
func trimCallContext(text string) string {
	if _, rest, found := strings.Cut(text, ": not sent: "); found {
		text = rest
	}
	if prefix, rest, found := strings.Cut(text, ": "); found && strings.HasPrefix(prefix, "peer ") {
		text = rest
	}
	return strings.TrimPrefix(text, "send preamble: ")
}
