package logstore

import (
	"errors"
	"fmt"
)

// ErrUnknownVersion is wrapped by errors about data in a format that this release does not know.
var ErrUnknownVersion = errors.New("written by a newer version of floe")

// CorruptError means that data on disk differs from what was written.
type CorruptError struct {
	// File is the path of the corrupt file.
	File string
	// Index is the index of the corrupt log entry, or 0 if the error is not about an entry.
	Index uint64
	// Key is the key of the corrupt stable value, or "" if the error is not about a value.
	Key string
	// Err describes the corruption.
	Err error
}

func (e *CorruptError) Error() string {
	switch {
	case e.Index > 0:
		return fmt.Sprintf("%s: log entry %d is corrupt: %v", e.File, e.Index, e.Err)
	case e.Key != "":
		return fmt.Sprintf("%s: stored value %q is corrupt: %v", e.File, e.Key, e.Err)
	}
	return fmt.Sprintf("%s is corrupt: %v", e.File, e.Err)
}

func (e *CorruptError) Unwrap() error { return e.Err }

// FailedError is returned by every call once a storage error has occurred.
type FailedError struct {
	// Op is the operation that failed first.
	Op string
	// Err is that error, for example a *CorruptError.
	Err error
}

func (e *FailedError) Error() string {
	if IsFull(e.Err) { // the node reopens the storage by itself
		return fmt.Sprintf("storage out of service until there is space, after %s: %v", e.Op, e.Err)
	}
	return fmt.Sprintf("storage out of service until restart, after %s: %v", e.Op, e.Err)
}

func (e *FailedError) Unwrap() error { return e.Err }

// GapError means that entries are missing between the snapshot and the end of the log.
type GapError struct {
	// File is the path of the log.
	File string
	// Snapshot is the index of the newest readable snapshot, 0 for none.
	Snapshot uint64
	// Missing is the first index that neither holds.
	Missing uint64
	// Last is the last index of the log.
	Last uint64
}

func (e *GapError) Error() string {
	return fmt.Sprintf("%s: log entry %d is missing (newest readable snapshot ends at %d, log at %d)",
		e.File, e.Missing, e.Snapshot, e.Last)
}

var errChecksum = errors.New("checksum does not match")
