package reach

import (
	"errors"
	"net"
	"syscall"
)

// Outcome is the human-readable result of an attempt to connect.
type Outcome string

// The outcomes. Only Silent blocks a sender for long.
const (
	Accepted   Outcome = "accepted"
	Refused    Outcome = "connection refused"
	Unresolved Outcome = "name does not resolve"
	Silent     Outcome = "no response or no route"
	Failed     Outcome = "cannot connect" // for another reason, such as a lack of file descriptors
)

// OutcomeOf classifies the error of a dial.
func OutcomeOf(err error) Outcome {
	var netErr net.Error
	switch {
	case err == nil:
		return Accepted
	case errors.As(err, new(*net.DNSError)): // includes a lookup that timed out
		return Unresolved
	case errors.Is(err, syscall.ECONNREFUSED):
		return Refused
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH), errors.Is(err, syscall.EHOSTDOWN):
		return Silent
	case errors.As(err, &netErr) && netErr.Timeout():
		return Silent
	}
	return Failed
}
