package spool

import "os"

// Segments without a manifest are normally garbage. The marker is an empty file that exists only while there is a manifest
// that has listed a durable backlog. A start that finds it alone thus knows that the manifest and its spare were deleted.
// Like the spare, it is named as a segment of log 0, so that a release that does not maintain it deletes it.
const markerName = "0000000000000000-0000000000000010-0000000000000010.events"

// markDurable follows a successful commit.
func (s *Spool) markDurable(c Change) {
	if s.journal.marked || !c.hasDurable() {
		return
	}
	if f, err := s.fs.Open(markerName, os.O_WRONLY|os.O_CREATE); err == nil { // otherwise a later commit tries again
		s.journal.marked = true
		_ = f.Close() // nothing was written
	}
}

// unmark precedes the deletion of the manifest.
func (s *Spool) unmark() error {
	if !s.journal.marked {
		return nil
	}
	if err := s.removeSynced(markerName); err != nil {
		return err
	}
	s.journal.marked = false
	return nil
}

func (c Change) hasDurable() bool {
	for _, b := range c.Backlogs {
		if b != nil && b.Durable {
			return true
		}
	}
	return false
}
