package proto

import (
	"errors"
	"fmt"
)

// ErrFrame is wrapped by every error about a malformed frame.
var ErrFrame = errors.New("invalid RMR frame")

// LengthError is the error for a frame length below [MinFrame] or above the limit. It wraps [ErrFrame].
type LengthError struct {
	// Native is the length in bytes 0 to 3, and Network the one in bytes 4 to 7. Network is valid only if Marked is
	// set, which means that a '$' follows it.
	Native, Network uint32
	Marked          bool
	// Limit is the maximum frame length in bytes.
	Limit int
}

// Error implements error.
func (e *LengthError) Error() string {
	return fmt.Sprintf("invalid RMR frame: length %d, want %d to %d", e.Native, MinFrame, e.Limit)
}

// Unwrap returns [ErrFrame].
func (e *LengthError) Unwrap() error { return ErrFrame }

// HeaderError is the error for a length in a message header that does not fit the frame. It wraps [ErrFrame].
type HeaderError struct {
	// Field is "frame", "header", "parts" (header, trace, data 1 and data 2) or "payload".
	Field string
	// Value is the field's length in bytes, and Low to High the valid range.
	Value, Low, High int64
}

// Error implements error.
func (e *HeaderError) Error() string {
	return fmt.Sprintf("invalid RMR frame: %s of %d bytes, want %d to %d", e.Field, e.Value, e.Low, e.High)
}

// Unwrap returns [ErrFrame].
func (e *HeaderError) Unwrap() error { return ErrFrame }

// TextError is the error for a text field that is too long or contains a NUL.
type TextError struct {
	// Field is "source", "source address" or "MEID". Text is the rejected value, and Max the field's size in bytes.
	Field string
	Text  []byte
	Max   int
}

// Error implements error.
func (e *TextError) Error() string {
	if len(e.Text) > e.Max {
		return fmt.Sprintf("%s of %d bytes: a message carries at most %d", e.Field, len(e.Text), e.Max)
	}
	return fmt.Sprintf("%s %q has a NUL in it", e.Field, e.Text)
}

// SizeError is the error for a message that is too large to send.
type SizeError struct {
	// Size is the frame's length and Limit the maximum, in bytes.
	Size, Limit int64
}

// Error implements error.
func (e *SizeError) Error() string {
	return fmt.Sprintf("message of %d bytes with its header: at most %d are sent", e.Size, e.Limit)
}
