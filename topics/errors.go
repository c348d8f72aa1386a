package topics

import (
	"fmt"
	"strconv"
)

// Kind is the reason why the graph refused a change. It implements error, so that errors.Is(err, topics.ErrExists)
// works.
type Kind string

// The kinds of refusal. Snapshots store these texts, so they must not be reworded.
const (
	ErrExists     Kind = "topic exists"
	ErrNoTopic    Kind = "no such topic"
	ErrLinkExists Kind = "link exists"
	ErrNoLink     Kind = "no such link"
	ErrSubscribed Kind = "already subscribed"
	ErrName       Kind = "not a topic name: it must be UTF-8 text of at most 255 bytes"
	ErrLimit      Kind = "limit reached"
	ErrTarget     Kind = "no link can lead there"
)

// Error returns the text of the kind.
func (k Kind) Error() string { return string(k) }

// Error describes a refused change.
type Error struct {
	Kind Kind
	// Name is the topic (or the subscriber's identity) the refusal is about.
	Name string
	// Detail is an optional explanation.
	Detail string
}

// Error returns the refusal as one line.
func (e *Error) Error() string {
	name := e.Name
	if len(name) > 64 {
		name = name[:64] + "..."
	}
	text := fmt.Sprintf("%s: %s", strconv.Quote(name), e.Kind)
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	return text
}

// Unwrap returns the kind.
func (e *Error) Unwrap() error { return e.Kind }

func refuse(kind Kind, name string) *Error { return &Error{Kind: kind, Name: name} }
