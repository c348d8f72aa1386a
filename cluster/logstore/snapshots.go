package logstore

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/datadir"
	"floe/cluster/helddir"
)

const (
	metaFile  = "meta.json"
	stateFile = "state.bin"
	tmpSuffix = ".tmp"
	// retain is how many snapshots are kept.
	retain = 2
)

// SnapshotError means that snapshots exist but none is readable. Starting with an empty state instead would lose
// changes that the node acknowledged.
type SnapshotError struct {
	// File is the corrupt file of the newest snapshot.
	File string
	// Err describes the corruption.
	Err error
}

func (e *SnapshotError) Error() string {
	return fmt.Sprintf("no snapshot can be read, the newest is corrupt: %v; put a good copy of it back", e.Err)
}

func (e *SnapshotError) Unwrap() error { return e.Err }

// snapshotMeta is the content of a snapshot's meta.json.
type snapshotMeta struct {
	raft.SnapshotMeta
	SHA256   string `json:"sha256"`
	Checksum string `json:"checksum"`
}

func (m *snapshotMeta) checksumField() *string { return &m.Checksum }

// Snapshots implements raft.SnapshotStore. Each snapshot is a directory with a checksummed meta.json and state.bin. The
// newest two are kept. It is safe for concurrent use.
type Snapshots struct {
	dir    string
	log    hclog.Logger
	health *Health

	spaceCheck func() error // returns an error if disk space is short; may be nil

	mu      sync.Mutex
	good    []*snapshotMeta // newest first
	corrupt []string        // directories to remove after the next successful snapshot
}

var _ raft.SnapshotStore = (*Snapshots)(nil)

// OpenSnapshots opens or creates the snapshot directory in dir, and verifies all snapshots. It removes unfinished ones,
// and logs and skips corrupt ones. If all are corrupt, it returns a *SnapshotError. health may be nil. Use
// Store.CheckContinuity afterwards to check that the log reaches back to the newest readable snapshot.
func OpenSnapshots(dir string, log hclog.Logger, health *Health) (*Snapshots, error) {
	if log == nil {
		log = hclog.NewNullLogger()
	}
	if health == nil {
		health = NewHealth(nil)
	}
	s := &Snapshots{dir: filepath.Join(dir, datadir.Snapshots), log: log, health: health}
	if _, err := os.Stat(s.dir); errors.Is(err, fs.ErrNotExist) {
		if err := makeDir(s.dir); err != nil {
			return nil, err
		}
	}
	if err := s.scan(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Snapshots) scan() error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	var bad []*CorruptError
	for _, e := range entries {
		path := filepath.Join(s.dir, e.Name())
		if strings.HasSuffix(e.Name(), tmpSuffix) {
			s.log.Info("unfinished snapshot removed", "path", path)
			if err := helddir.RemoveAll(path); err != nil {
				return err
			}
			continue
		}
		m, err := s.load(e.Name())
		if c := (*CorruptError)(nil); errors.As(err, &c) {
			s.log.Error("corrupt snapshot skipped", "path", path, "error", err)
			s.corrupt, bad = append(s.corrupt, path), append(bad, c)
			continue
		}
		if err != nil {
			return err
		}
		s.good = append(s.good, m)
	}
	slices.SortFunc(s.good, newestFirst)
	if len(s.good) == 0 && len(bad) > 0 {
		c := slices.MaxFunc(bad, func(a, b *CorruptError) int { return compareIDs(snapshotOf(a), snapshotOf(b)) })
		return &SnapshotError{File: c.File, Err: c}
	}
	return nil
}

// CheckRoom sets a free-space check, which runs before each snapshot and after each MiB of it. If the check returns an
// error, the snapshot fails with a *NoRoomError, and the storage stays in service. Call CheckRoom before Raft starts.
func (s *Snapshots) CheckRoom(room func() error) { s.spaceCheck = room }

func (s *Snapshots) checkSpace() error {
	if s.spaceCheck == nil {
		return nil
	}
	if err := s.spaceCheck(); err != nil {
		return &NoRoomError{Err: err}
	}
	return nil
}

// load reads and verifies the snapshot id.
func (s *Snapshots) load(id string) (*snapshotMeta, error) {
	m, err := s.readMeta(id)
	if err != nil {
		return nil, err
	}
	f, err := s.openState(m)
	if err != nil {
		return nil, err
	}
	return m, f.Close()
}

func (s *Snapshots) readMeta(id string) (*snapshotMeta, error) {
	path := filepath.Join(s.dir, id, metaFile)
	b, err := readSmall(path)
	if err != nil {
		return nil, snapshotFileError(path, err)
	}
	m := new(snapshotMeta)
	if err := decodeChecksummed(b, m); err != nil {
		return nil, &CorruptError{File: path, Err: err}
	}
	if m.ID != id {
		return nil, &CorruptError{File: path, Err: fmt.Errorf("describes snapshot %q", m.ID)}
	}
	if m.Version < raft.SnapshotVersionMin || m.Version > raft.SnapshotVersionMax {
		return nil, &CorruptError{File: path, Err: fmt.Errorf("snapshot version %d: %w", m.Version, ErrUnknownVersion)}
	}
	return m, nil
}

// snapshotFileError classifies a failure to read a file of a snapshot. One that exists but cannot be opened, for lack of
// permission or descriptors, may be intact, so it must be neither skipped nor deleted.
func snapshotFileError(path string, err error) error {
	missing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "open" && !missing {
		return err
	}
	return &CorruptError{File: path, Err: err}
}

// openState verifies the state file of m, and returns it positioned at the start.
func (s *Snapshots) openState(m *snapshotMeta) (*os.File, error) {
	path := filepath.Join(s.dir, m.ID, stateFile)
	f, err := os.Open(path)
	if err != nil {
		return nil, snapshotFileError(path, err)
	}
	hash := sha256.New()
	n, err := io.Copy(hash, f)
	switch {
	case err != nil:
	case n != m.Size:
		err = fmt.Errorf("%d bytes, but %d expected", n, m.Size)
	case hex.EncodeToString(hash.Sum(nil)) != m.SHA256:
		err = errChecksum
	default:
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return nil, &CorruptError{File: path, Err: err}
	}
	return f, nil
}

// List returns the readable snapshots, newest first.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	if err := s.health.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*raft.SnapshotMeta, len(s.good))
	for i, m := range s.good {
		c := m.SnapshotMeta
		list[i] = &c
	}
	return list, nil
}

// Newest returns the index of the newest readable snapshot, 0 for none.
func (s *Snapshots) Newest() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.good) == 0 {
		return 0
	}
	return s.good[0].Index
}

// Oldest returns the index of the oldest readable snapshot that is kept, 0 for none.
func (s *Snapshots) Oldest() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.good) == 0 {
		return 0
	}
	return s.good[len(s.good)-1].Index
}

// Open verifies and returns the snapshot with the given id. Corruption takes the storage out of service.
func (s *Snapshots) Open(id string) (meta *raft.SnapshotMeta, state io.ReadCloser, err error) {
	err = s.health.do("open snapshot", func() error {
		m, err := s.readMeta(id)
		if err != nil {
			return err
		}
		f, err := s.openState(m)
		if err != nil {
			return err
		}
		meta, state = &m.SnapshotMeta, f
		return nil
	})
	return meta, state, err
}

// keep adds a finished snapshot, and removes corrupt and surplus ones.
func (s *Snapshots) keep(m *snapshotMeta) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.good = append(s.good, m)
	slices.SortFunc(s.good, newestFirst)
	return s.trim(retain)
}

// DropOlder durably removes all snapshots but the newest, so that a restart cannot fall back to an older one.
func (s *Snapshots) DropOlder() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.trim(1), SyncDir(s.dir))
}

// trim removes the corrupt snapshots and all but the newest count. The caller holds mu.
func (s *Snapshots) trim(count int) error {
	obsolete := s.corrupt
	for len(s.good) > count {
		last := len(s.good) - 1
		obsolete = append(obsolete, filepath.Join(s.dir, s.good[last].ID))
		s.good = s.good[:last]
	}
	s.corrupt = nil
	for _, path := range obsolete {
		s.log.Debug("old snapshot removed", "path", path)
		if err := removeSnapshot(path); err != nil && !errors.Is(err, os.ErrNotExist) { // an operator may have deleted it
			return err
		}
	}
	return nil
}

// removeSnapshot renames before it deletes, so that a crash cannot leave a partial snapshot that looks corrupt.
func removeSnapshot(path string) error {
	tmp := path + tmpSuffix
	if err := helddir.Rename(path, tmp); err != nil {
		return err
	}
	return helddir.RemoveAll(tmp)
}

// newID returns an unused id. Ids are ordered by term, index and a counter, so they do not depend on the clock.
func (s *Snapshots) newID(term, index uint64) string {
	n := uint64(1)
	for _, m := range s.good {
		if m.Term == term && m.Index == index {
			n = max(n, parseID(m.ID)[2]+1) // the new id must sort after existing ones, even if a lower counter is free
		}
	}
	for ; ; n++ {
		id := fmt.Sprintf("%d-%d-%d", term, index, n)
		_, err := os.Lstat(filepath.Join(s.dir, id))
		_, tmpErr := os.Lstat(filepath.Join(s.dir, id+tmpSuffix))
		if err != nil && tmpErr != nil {
			return id
		}
	}
}

func newestFirst(a, b *snapshotMeta) int { return compareIDs(b.ID, a.ID) }

func compareIDs(a, b string) int { return slices.Compare(parseID(a), parseID(b)) }

// parseID returns an id's term, index and counter, or zeros if id has another format.
func parseID(id string) []uint64 {
	n := make([]uint64, 3)
	if _, err := fmt.Sscanf(id, "%d-%d-%d", &n[0], &n[1], &n[2]); err != nil {
		return make([]uint64, 3)
	}
	return n
}

// snapshotOf returns the id of the snapshot that a corrupt file belongs to.
func snapshotOf(c *CorruptError) string { return filepath.Base(filepath.Dir(c.File)) }
