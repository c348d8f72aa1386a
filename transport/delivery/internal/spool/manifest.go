package spool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	manifestName = "manifest"
	// manifestHead is the first line: format version and CRC-32C of the JSON that follows.
	manifestHead = "floe spool 1 %08x\n"
)

// Run is an extent that is part of a backlog. It holds one reference to its file.
type Run struct {
	Extent
	// Skip is how many records at the start were dropped without being read.
	Skip int `json:",omitempty"`
	// Events is the number of the other records, and Bytes what they count for.
	Events, Bytes int
	// Extra is how many more events they hold as bundles, which are never saved.
	Extra int `json:"-"`
	// At is when the first of them arrived, or a little earlier.
	At int64
}

// Backlog is what one queue held at a clean stop.
type Backlog struct {
	// Owner is JSON that says whose it is.
	Owner json.RawMessage
	Runs  []*Run
}

// entry is a backlog in the manifest, with the file id of each run.
type entry struct {
	Backlog
	Files []uint64
}

// Found is what an earlier process left in the directory.
type Found struct {
	Backlogs []Backlog
	// Discarded is the size of the files that belong to no saved backlog.
	Discarded int64
	// Corrupt says why the manifest was ignored.
	Corrupt error
}

// Save writes the manifest.
func (s *Spool) Save(backlogs []Backlog) error {
	entries := make([]entry, len(backlogs))
	for i, b := range backlogs {
		entries[i].Backlog = b
		for _, r := range b.Runs {
			entries[i].Files = append(entries[i].Files, r.File.id)
		}
	}
	body, err := json.Marshal(entries)
	if err = errors.Join(err, s.acquire()); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.dir, manifestName), seal(body), 0o600)
}

func seal(body []byte) []byte {
	return append(fmt.Appendf(nil, manifestHead, crc32.Checksum(body, castagnoli)), body...)
}

// Sync makes the directory and its files durable, until ctx ends.
func (s *Spool) Sync(ctx context.Context) error {
	files, err := os.ReadDir(s.dir)
	for _, f := range files {
		if err := errors.Join(syncPath(filepath.Join(s.dir, f.Name())), ctx.Err()); err != nil {
			return err
		}
	}
	return errors.Join(err, syncPath(s.dir), syncPath(filepath.Dir(s.dir)))
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// Consume durably deletes the manifest. It must succeed before a saved event
// is delivered, or a crash would have that event delivered again.
func (s *Spool) Consume() error {
	if err := os.Remove(filepath.Join(s.dir, manifestName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return syncPath(s.dir)
}

// Load reads the manifest and marks all other event files for deletion. It
// must be the first call that touches the disk.
func (s *Spool) Load() (found Found, err error) {
	names, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return found, nil
	}
	if err == nil {
		err = s.acquire()
	}
	if err != nil {
		return found, err
	}
	files := map[uint64]*File{}
	path := filepath.Join(s.dir, manifestName)
	text, err := os.ReadFile(path)
	if err == nil {
		if found.Backlogs, err = s.parseManifest(text, files); err != nil {
			found.Corrupt = fmt.Errorf("%s: %w", path, err)
			_ = os.Remove(path) // else it is reported again
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return found, err
	}
	for _, name := range names {
		digits, ours := strings.CutSuffix(name.Name(), fileSuffix)
		id, badName := strconv.ParseUint(digits, 16, 63)
		info, gone := name.Info()
		if !ours || badName != nil || gone != nil {
			continue
		}
		s.lastID = max(s.lastID, id)
		if f := files[id]; f != nil {
			f.size = info.Size()
			s.used.Add(Footprint(f.size))
		} else {
			found.Discarded += info.Size()
			s.trash = append(s.trash, &File{spool: s, id: id})
		}
	}
	return found, nil
}

// parseManifest returns the backlogs, and adds the files they refer to.
func (s *Spool) parseManifest(text []byte, files map[uint64]*File) ([]Backlog, error) {
	body := text[min(len(text), len(seal(nil))):]
	if string(seal(body)) != string(text) {
		return nil, errors.New("corrupt, or of an unknown format")
	}
	var entries []entry
	if err := json.Unmarshal(body, &entries); err != nil {
		return nil, err
	}
	var backlogs []Backlog
	for _, e := range entries {
		for i, r := range e.Runs {
			if i >= len(e.Files) || r == nil || r.From < 0 || r.To <= r.From || r.Events <= 0 || r.Skip < 0 {
				clear(files)
				return nil, errors.New("invalid range of records")
			}
			id := e.Files[i]
			if files[id] == nil {
				files[id] = &File{spool: s, id: id}
			}
			r.File, s.lastID = files[id], max(s.lastID, id)
			r.File.refs.Add(1)
		}
		backlogs = append(backlogs, e.Backlog)
	}
	return backlogs, nil
}
