package spool

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
)

// snapshotHead is the first line of a manifest of format 1 or 2: the format, and the CRC-32C of the JSON that follows.
const snapshotHead = "floe spool %d %08x\n"

// snapshot is a manifest of format 2, which releases up to v0.16.0 wrote at a clean stop.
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
				Skip: r.Skip, At: r.At,
			})
		}
		m.Backlogs = append(m.Backlogs, b)
	}
	return m, nil
}
