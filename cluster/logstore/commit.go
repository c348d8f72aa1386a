package logstore

import "github.com/hashicorp/raft"

// SaveCommitIndex records, synced, that the log's entry at index is committed.
// It writes the last entry again with that commit index, which keeps the file
// readable by older releases, and writes nothing if the disk already says so.
func (s *Store) SaveCommitIndex(index uint64) error {
	if err := s.StageCommitIndex(index); err != nil {
		return err
	}
	defer s.lockEntries()()
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	var l raft.Log
	stored, err := s.read(last, &l)
	if err != nil || stored >= index {
		return err
	}
	return s.do("store commit index", func() error {
		return s.wrap(s.db.StoreLogs(sealLogs([]*raft.Log{&l}, s.commit.Load())))
	})
}

// lockEntries keeps others from writing or deleting entries, so that
// SaveCommitIndex never brings back one that Raft has removed.
func (s *Store) lockEntries() (unlock func()) {
	s.writing <- struct{}{}
	return func() { <-s.writing }
}
