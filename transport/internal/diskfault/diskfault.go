// Package diskfault marks the refusals of durable events that a node's own disk has caused. No receiver gets such an event,
// and another node may accept it, so each protocol adapter sends the publisher there.
package diskfault

import "errors"

type fault struct{ error }

func (f fault) Unwrap() error { return f.error }

// Mark returns an error with the same text, for which [Is] is true.
func Mark(refusal error) error { return fault{refusal} }

// Is reports whether err wraps a result of [Mark].
func Is(err error) bool {
	_, marked := errors.AsType[fault](err)
	return marked
}
