package spool

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Salvage reads a directory of segments without a manifest. It passes every intact record to use, log by log and in order,
// including the records that were delivered.
func Salvage(dir FS, use func(log uint64, r Record) error) error {
	files, err := dir.List()
	if err != nil {
		return err
	}
	delete(files, spareName)
	s := New(dir)
	logs := s.loadLogs(files)
	for _, id := range slices.Sorted(maps.Keys(logs)) {
		for _, g := range logs[id].segments {
			content, err := s.readFile(g.name(), g.size)
			if err != nil {
				return err
			}
			for _, r := range intactRecords(content) {
				if err := use(id, r); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// intactRecords is like parse, but skips a damaged record if its length is intact.
func intactRecords(b []byte) (records []Record) {
	for size := claimedSize(b); size <= int64(len(b)); size = claimedSize(b) {
		records = parse(records, b[:size])
		b = b[size:]
	}
	return records
}

// Inspect returns the backlogs and logs that [Spool.Load] would find, and changes no file. It fails without a readable
// manifest.
func Inspect(dir FS) (Found, error) {
	files, err := dir.List()
	if err != nil {
		return Found{}, err
	}
	delete(files, spareName)
	s := New(dir)
	text, err := s.readFile(manifestName, files[manifestName])
	if err != nil {
		return Found{}, err
	}
	s.journal.state, err = parseManifest(text)
	if err != nil {
		return Found{}, fmt.Errorf("%s: %w", dir.Path(manifestName), err)
	}
	logs := s.loadLogs(files)
	err = s.recoverEnds(logs)
	return Found{Backlogs: s.journal.state.Backlogs, Logs: logs}, err
}

// Scanner reads the intact records of a closed range in order. The zero value has none.
type Scanner struct {
	// Record is the current record, which is valid until the next Scan, and Number is its place in the log.
	Record Record
	Number int64
	// Unreadable counts the events so far that were damaged or missing.
	Unreadable int64
	// Err is the error that ended the scan, if any.
	Err error

	log     *Log
	within  Range
	at      Pos // of the first pending record
	pending []Record
	buffer  Buffer
}

// NewScanner returns a scanner for a range of a backlog, which may be nil.
func (f Found) NewScanner(r *Range) *Scanner {
	if r == nil {
		return &Scanner{}
	}
	return &Scanner{log: f.Logs[r.Log], within: *r, at: r.From}
}

// Scan advances to the next record, and reports whether there is one.
func (s *Scanner) Scan() bool {
	first := s.within.From.Events + s.within.Skip
	for s.Err == nil && s.at.Events < s.within.To.Events {
		if len(s.pending) == 0 {
			s.read(max(first, s.at.Events))
			continue
		}
		s.Record = s.pending[0]
		s.Record.At += s.within.Correction
		s.Number = s.at.Events
		s.pending = s.pending[1:]
		s.at = s.at.Add(Pos{Offset: Size(len(s.Record.Data)), Events: 1})
		if s.Number >= first {
			return true
		}
	}
	return false
}

// read makes one step towards an event: it passes a gap or damage, or fills pending.
func (s *Scanner) read(event int64) {
	to := s.within.To
	for _, g := range s.within.Gaps {
		if g.From.Events <= event && g.To.Events > s.at.Events {
			s.at = g.To
			return
		}
		if g.From.Events > event && g.From.Events < to.Events {
			to = g.From
		}
	}
	extent := s.log.Locate(event, s.at, to)
	records, err := extent.Read(&s.buffer, maxBuffer)
	if corrupt, proven := errors.AsType[*CorruptError](err); proven {
		s.Unreadable += max(0, corrupt.Next.Events-event)
		s.at = corrupt.Next
		return
	}
	s.at = extent.From
	s.pending = records
	s.Err = err
}
