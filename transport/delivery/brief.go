package delivery

import "strings"

// maxErrorText limits the length of a failure's text, in bytes. The text may come from a remote peer, and ends up in
// the log, in the status of all nodes and in Raft.
const briefMax = 500

// truncateError returns err with its text cut to maxErrorText.
func brief(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if len(text) <= briefMax {
		return err
	}
	return &briefError{strings.ToValidUTF8(text[:briefMax], "") + "...", err}
}

type briefError struct {
	text string
	err  error
}

func (e *briefError) Error() string { return e.text }
func (e *briefError) Unwrap() error { return e.err }
