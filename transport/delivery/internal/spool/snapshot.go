package spool

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
)

// snapshotHead is the first line of a manifest of format 1 or 2: the format, and the CRC-32C of the JSON that follows.
const snapshotHead = "floe spool %d %08x\n"

// snapshot is a manifest of format 2, which v0.4.0 reads and writes.
type snapshot struct {
	Clean    bool
	Backlogs []snapshotBacklog
}

type snapshotBacklog struct {
	Owner  json.RawMessage
	Ranges []Range
}

func seal(format int, body []byte) []byte {
	return append(fmt.Appendf(nil, snapshotHead, format, crc32.Checksum(body, castagnoli)), body...)
}

// asSnapshot returns a manifest without open ranges in format 2, or nil if that format cannot express it.
func (c Change) asSnapshot() []byte {
	m := snapshot{Clean: c.Clean}
	for _, id := range slices.Sorted(maps.Keys(c.Backlogs)) {
		b := snapshotBacklog{Owner: c.Backlogs[id].Owner}
		for _, p := range c.Backlogs[id].Parts {
			r := p.Main
			if p.Own != nil || len(r.Gaps) > 0 || c.Backlogs[id].Durable {
				return nil
			}
			if r.Skip += p.Skip; !r.empty() {
				r.Bytes = r.To.Sub(Extent{From: r.From, To: r.To}.Estimate(r.From.Events + r.Skip)).Bytes()
				b.Ranges = append(b.Ranges, r)
			}
		}
		m.Backlogs = append(m.Backlogs, b)
	}
	body, err := json.Marshal(m)
	if err != nil {
		return nil
	}
	return seal(2, body)
}

func parseSnapshot(text []byte) (c Change, err error) {
	var m snapshot
	switch body := text[min(len(text), len(seal(2, nil))):]; string(text) {
	case string(seal(2, body)):
		err = json.Unmarshal(body, &m)
	case string(seal(1, body)):
		m, err = parseFormat1(body)
	default:
		err = errCorrupt
	}
	c = NewChange()
	c.Clean = m.Clean
	for i, old := range m.Backlogs {
		b := &Backlog{Owner: old.Owner}
		for _, r := range old.Ranges {
			b.Parts = append(b.Parts, Part{Main: r})
		}
		c.Backlogs[uint64(i+1)] = b
	}
	return c, err
}

// parseFormat1 reads a manifest of v0.3.0. Each of its files is a log with a single segment, in today's record format.
func parseFormat1(body []byte) (snapshot, error) {
	var backlogs []struct {
		Owner json.RawMessage
		Files []uint64 // one for each run
		Runs  []struct {
			From, To, Skip, Events, At int64
			Bytes                      int
		}
	}
	if err := json.Unmarshal(body, &backlogs); err != nil {
		return snapshot{}, err
	}
	m := snapshot{Clean: true}
	for _, old := range backlogs {
		if len(old.Files) != len(old.Runs) {
			return snapshot{}, errors.New("the numbers of files and ranges differ")
		}
		b := snapshotBacklog{Owner: old.Owner}
		for i, r := range old.Runs {
			b.Ranges = append(b.Ranges, Range{
				Log: old.Files[i], From: Pos{Offset: r.From}, End: End{To: Pos{Offset: r.To, Events: r.Skip + r.Events}},
				Skip: r.Skip, Bytes: r.Bytes, At: r.At,
			})
		}
		m.Backlogs = append(m.Backlogs, b)
	}
	return m, nil
}
