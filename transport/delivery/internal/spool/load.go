package spool

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
)

// Found is what an earlier process left in the directory.
type Found struct {
	Clean    bool // see Manifest
	Backlogs []Loaded
	// Discarded is the size of the segments that belong to no backlog.
	Discarded int64
	// Corrupt is the reason why the manifest was ignored, if it was.
	Corrupt error
}

// Loaded is a backlog of the manifest. The caller must release its spans.
type Loaded struct {
	Owner json.RawMessage
	Spans []*Span
}

// Load reads the manifest, and releases the segments that it does not mention. It reads no records. It must be the
// first call that touches the disk. The logs that it finds are never appended to, since their ends may be torn.
func (s *Spool) Load() (found Found, err error) {
	if _, err := os.Stat(s.dir); errors.Is(err, fs.ErrNotExist) {
		return found, nil
	}
	if err := s.acquire(); err != nil {
		return found, err
	}
	logs, err := s.listLogs()
	if err != nil {
		return found, err
	}
	path := filepath.Join(s.dir, manifestName)
	var m Manifest
	switch text, err := os.ReadFile(path); {
	case err == nil:
		if m, err = parseManifest(text); err != nil {
			found.Corrupt = fmt.Errorf("%s: %w", path, err)
			_ = os.Remove(path) // or it would be reported at every start
		}
	case !errors.Is(err, fs.ErrNotExist):
		return found, err
	}

	found.Clean = m.Clean
	for _, b := range m.Backlogs {
		loaded := Loaded{Owner: b.Owner}
		for _, r := range b.Ranges {
			s.lastLog = max(s.lastLog, r.Log)
			loaded.Spans = append(loaded.Spans, s.open(r, logs[r.Log]))
		}
		found.Backlogs = append(found.Backlogs, loaded)
	}
	for _, segments := range logs {
		for _, g := range segments {
			if g.refs.Load() == 1 {
				found.Discarded += g.end.Offset - g.base.Offset
			}
			g.release()
		}
	}
	return found, nil
}

// listLogs returns the segments of each log in order, each with one reference.
func (s *Spool) listLogs() (map[uint64][]*Segment, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	logs := map[uint64][]*Segment{}
	for _, entry := range entries {
		g := s.parseName(entry.Name())
		info, err := entry.Info()
		if g == nil || err != nil {
			continue
		}
		g.end.Offset = g.base.Offset + info.Size()
		g.refs.Store(1)
		s.used.Add(g.footprint())
		s.lastLog = max(s.lastLog, g.log)
		logs[g.log] = append(logs[g.log], g)
	}
	for _, segments := range logs {
		sort.Slice(segments, func(i, j int) bool { return segments[i].base.Offset < segments[j].base.Offset })
		for i, g := range segments[1:] {
			segments[i].next = g
		}
	}
	return logs, nil
}

// open returns the span of a range, given the segments of its log. Missing segments need no special care: reading
// fails at that point, and continues with the next segment.
func (s *Spool) open(r Range, segments []*Segment) *Span {
	i := sort.Search(len(segments), func(i int) bool { return segments[i].base.Offset > r.From.Offset })
	span := &Span{Range: r}
	if i > 0 {
		span.first = segments[i-1]
	} else {
		span.first = &Segment{spool: s, log: r.Log, base: r.From, end: r.From, sealed: true}
		if len(segments) > 0 {
			span.first.next = segments[0]
		}
	}
	span.last = span.first
	span.last.refs.Add(1)
	for _, g := range segments[i:] {
		if g.base.Offset >= r.To.Offset || g.base.Events >= r.To.Events || g.base.Events <= span.last.base.Events {
			break
		}
		span.last = g
		g.refs.Add(1)
	}
	span.Drop(0)
	return span
}
