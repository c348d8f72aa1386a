package proto

import (
	"errors"
	"fmt"
)

var (
	// ErrProtocol is wrapped by errors that require closing the connection without a reply or CloseConnection.
	ErrProtocol = errors.New("ice protocol error")

	// ErrEncapsulation is wrapped by ParseRequest if the parameter encapsulation does not fit in an otherwise valid
	// message. The server can reply to the request and keep the connection.
	ErrEncapsulation = errors.New("parameter encapsulation does not fit in the message")

	// ErrTooLarge is wrapped, together with ErrProtocol, if a message exceeds the limit before or after decompression.
	ErrTooLarge = errors.New("message larger than the limit")
)

// DecodeError describes malformed encoded data.
type DecodeError struct {
	Offset int    // byte offset from the start of the decoded slice
	Reason string // what is wrong at that offset
}

// Error returns the reason and the offset.
func (e *DecodeError) Error() string {
	return fmt.Sprintf("%s at byte %d", e.Reason, e.Offset)
}

// UnsupportedEncodingError reports an attempt to decode an encapsulation whose encoding is neither 1.0 nor 1.1.
type UnsupportedEncodingError struct {
	Version Version // the unsupported version
}

// Error returns the same text as Ice.
func (e *UnsupportedEncodingError) Error() string {
	return fmt.Sprintf("unsupported encoding version %v: can only support encodings compatible with version 1.1", e.Version)
}

func protocolError(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrProtocol, fmt.Errorf(format, args...))
}
