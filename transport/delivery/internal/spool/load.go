package spool

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
)

// Found is what an earlier process left in the directory.
type Found struct {
	Clean bool // see Change
	// Backlogs has no open or empty ranges, and must not be modified.
	Backlogs map[uint64]*Backlog
	// Logs has the log of each range. They must not be written to, since their ends may be torn.
	Logs map[uint64]*Log
	// Corrupt is the reason why the manifest was ignored, if it was. Backlogs then comes from its spare.
	Corrupt error
	// SetAside has the paths of the directories with files that this start or an earlier one could not use.
	SetAside []string
}

// Load reads the manifest and lists the segments. It reads only the newest records of durable backlogs.
// It must be the first call.
func (s *Spool) Load() (found Found, err error) {
	if _, err := s.fs.List(); errors.Is(err, fs.ErrNotExist) {
		return found, nil
	}
	if err := s.fs.Lock(); err != nil {
		return found, err
	}
	files, err := s.fs.List()
	if err != nil {
		return found, err
	}
	_, s.journal.marked = files[markerName]
	delete(files, markerName)
	if size, exists := files[manifestName]; exists {
		text, err := s.readFile(manifestName, size)
		if err != nil {
			return found, err
		}
		if s.journal.state, err = parseManifest(text); err != nil {
			found.Corrupt = fmt.Errorf("%s: %w", s.fs.Path(manifestName), err)
		}
	} else if _, exists := files[spareName]; exists || s.journal.marked {
		found.Corrupt = fmt.Errorf("%s is missing", s.fs.Path(manifestName))
	}
	if found.Corrupt != nil {
		if err := s.loadSpare(files); err != nil {
			return found, err
		}
	}
	delete(files, spareName)
	found.Clean, found.Backlogs = s.journal.state.Clean, maps.Clone(s.journal.state.Backlogs)
	found.Logs, found.SetAside = s.loadLogs(files), s.setAsideIn(files)
	if err := s.recoverEnds(found.Logs); err != nil {
		return found, err
	}
	if found.Corrupt != nil {
		_ = s.Commit(NewChange()) // if that fails, the spare stays until a later commit succeeds
	}
	return found, nil
}

func (s *Spool) readFile(name string, size int64) ([]byte, error) {
	f, err := s.fs.Open(name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, 0, size))
}

// loadLogs returns the logs that have a file or a range. Missing segments need no special care: reading fails at that
// point, and continues with the next segment.
func (s *Spool) loadLogs(files map[string]int64) map[uint64]*Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	logs := map[uint64]*Log{}
	open := func(id uint64) *Log {
		if logs[id] == nil {
			logs[id] = &Log{spool: s, id: id, survivesStop: true}
			s.lastLog.Store(max(s.lastLog.Load(), id))
		}
		return logs[id]
	}
	for r := range s.journal.state.ranges() {
		open(r.Log)
	}
	for name, size := range files {
		if g := parseName(name); g != nil {
			l := open(g.log)
			g.size, l.segments, s.logs[l] = size, append(l.segments, g), struct{}{}
			s.used.Add(Footprint(size))
		}
	}
	for l := range s.logs {
		slices.SortFunc(l.segments, func(a, b *segment) int { return cmp.Compare(a.base.Events, b.base.Events) })
		for i, g := range l.segments[1:] {
			l.segments[i].end = g.base
		}
	}
	return logs
}
