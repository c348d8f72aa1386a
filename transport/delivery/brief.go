package delivery

import "strings"

// maxErrorText limits the length of a failure's text, in bytes. The text may come from a remote peer, and ends up in
// the log, in the status of all nodes and in Raft.
const maxErrorText = 500

// truncateError returns err with its text cut to maxErrorText.
func truncateError(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if len(text) <= maxErrorText {
		return err
	}
	return &truncatedError{strings.ToValidUTF8(text[:maxErrorText], "") + "...", err}
}

type truncatedError struct {
	text string
	err  error
}

func (e *truncatedError) Error() string { return e.text }
func (e *truncatedError) Unwrap() error { return e.err }
