package spool

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
)

const (
	manifestName = "manifest"
	// manifestHead is the first line: the format version, and the CRC-32C of the JSON that follows.
	manifestHead = "floe spool %d %08x\n"
	format       = 2
	// maxValue limits the numbers in a manifest or file name, so that sums of them cannot overflow.
	maxValue = 1 << 60
)

// Manifest lists the backlogs that survive a restart. It is replaced atomically.
type Manifest struct {
	// Clean is set if the manifest was written at a clean stop, and so lacks no event.
	Clean    bool
	Backlogs []Backlog
}

// Backlog is the stored part of one queue.
type Backlog struct {
	// Owner is JSON that identifies the queue.
	Owner  json.RawMessage
	Ranges []Range
}

// Save durably replaces the manifest. A manifest without backlogs is stored as no file.
func (s *Spool) Save(m Manifest) error {
	path := filepath.Join(s.dir, manifestName)
	var err error
	if len(m.Backlogs) == 0 {
		err = removeIfExists(path)
	} else {
		err = s.replace(path, m)
	}
	if err != nil {
		return err
	}
	if err := syncPath(s.dir); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (s *Spool) replace(path string, m Manifest) error {
	body, err := json.Marshal(m)
	if err = errors.Join(err, s.acquire()); err != nil {
		return err
	}
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(seal(format, body))
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(f.Name()) // the next attempt overwrites it
		return err
	}
	return os.Rename(f.Name(), path)
}

func seal(version int, body []byte) []byte {
	return append(fmt.Appendf(nil, manifestHead, version, crc32.Checksum(body, castagnoli)), body...)
}

func parseManifest(text []byte) (m Manifest, err error) {
	switch body := text[min(len(text), len(seal(format, nil))):]; string(text) {
	case string(seal(format, body)):
		err = json.Unmarshal(body, &m)
	case string(seal(1, body)):
		m, err = parseFormat1(body)
	default:
		err = errors.New("corrupt, or of an unknown format")
	}
	if err != nil {
		return Manifest{}, err
	}
	for _, b := range m.Backlogs {
		for _, r := range b.Ranges {
			if !r.valid() {
				return Manifest{}, errors.New("invalid range of records")
			}
		}
	}
	return m, nil
}

func (p Pos) valid() bool { return min(p.Offset, p.Events) >= 0 && max(p.Offset, p.Events) <= maxValue }

func (r *Range) valid() bool {
	return r.Log <= maxValue && r.From.valid() && r.To.valid() && r.From.Offset < r.To.Offset &&
		r.Skip >= 0 && r.Skip <= maxValue && r.Events() > 0 && r.Bytes >= 0
}

// parseFormat1 reads a manifest of v0.3.0. Each of its files is a log with a single segment, in today's record format.
func parseFormat1(body []byte) (Manifest, error) {
	var backlogs []struct {
		Owner json.RawMessage
		Files []uint64 // one for each run
		Runs  []struct {
			From, To, Skip, Events, At int64
			Bytes                      int
		}
	}
	if err := json.Unmarshal(body, &backlogs); err != nil {
		return Manifest{}, err
	}
	m := Manifest{Clean: true}
	for _, old := range backlogs {
		if len(old.Files) != len(old.Runs) {
			return Manifest{}, errors.New("the numbers of files and ranges differ")
		}
		b := Backlog{Owner: old.Owner}
		for i, r := range old.Runs {
			b.Ranges = append(b.Ranges, Range{
				Log: old.Files[i], From: Pos{Offset: r.From}, To: Pos{r.To, r.Skip + r.Events},
				Skip: r.Skip, Bytes: r.Bytes, At: r.At,
			})
		}
		m.Backlogs = append(m.Backlogs, b)
	}
	return m, nil
}
