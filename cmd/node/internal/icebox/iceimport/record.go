package iceimport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/datadir"
	"floe/transport/ice/icestorm"
)

// recordFile is the file in a node's data directory that holds its Record.
const recordFile = "ice-database.json"

// Record describes IceStorm's database as it was when floe took its place. If the database differs later, IceStorm has
// run in between, and each side may have changes that the other lacks.
type Record struct {
	// File is the hash of data.mdb, or "" if there was none. While it matches, icestormdb is not needed.
	File string `json:"file"`
	// Contents identifies the topics, links and subscribers, or is "" if they were not read. IceStorm writes to the file
	// at every start, even if they stay the same.
	Contents string `json:"contents"`
	// Instance is the cluster's instance name. Used is set if the cluster has had topics, and so imports nothing more.
	Instance string `json:"instance"`
	Used     bool   `json:"used"`
	// Serves is where clients find the service. Releases up to v0.6.0 did not record it.
	Serves *Adapter `json:"serves,omitempty"`
}

// ReadRecord returns the record in a data directory, or nil if it has none.
func ReadRecord(dataDir string) (*Record, error) {
	path := filepath.Join(dataDir, recordFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	r := new(Record)
	if err := json.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("%s: %w; remove it if IceStorm has not run since floe did", path, err)
	}
	return r, nil
}

func (r *Record) write(dataDir string) error { return writeJSON(filepath.Join(dataDir, recordFile), r) }

// writeJSON replaces a file atomically. Several processes may do so at once.
func writeJSON(path string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	text = append(text, '\n')
	if old, _ := os.ReadFile(path); bytes.Equal(old, text) { // a node must be able to restart on a full disk
		return nil
	}
	return atomicfile.Replace(path, func(f *os.File) error {
		_, err := f.Write(text)
		return errors.Join(err, f.Chmod(0o644))
	})
}

func (s *Source) file() string { return filepath.Join(s.Dir, "data.mdb") }

func (s *Source) hashFile() (string, error) {
	if _, err := s.stat(); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	f, err := os.Open(s.file())
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return fmt.Sprintf("%x", h.Sum(nil)), err
}

// identify returns the value of Record.Contents. It includes the stamp of an export, because a database that went back
// to IceStorm is newer than floe's state even if it has come to equal the imported one.
func identify(c *icestorm.Contents) string {
	c = cmp.Or(c, &icestorm.Contents{})
	return fmt.Sprint(Summarize("", c).Digest, "/", c.Stamp)
}

// Remember records the database that is about to be imported, which read returns.
func (s *Source) Remember(dataDir string, read func() (*icestorm.Contents, error)) error {
	hash, err := s.hashFile()
	if err != nil {
		return err
	}
	contents, err := read()
	if old, _ := ReadRecord(dataDir); err != nil || old != nil && old.File == hash {
		return err
	}
	return (&Record{File: hash, Contents: identify(contents), Serves: s.serves()}).write(dataDir)
}

// Compare returns an error if the database has changed since the record in dataDir was made. Otherwise it returns the
// record, brought up to date. A missing database is no change: removing it is how an operator chooses floe's state.
func (s *Source) Compare(ctx context.Context, dataDir string) (*Record, error) {
	r, err := ReadRecord(dataDir)
	hash, hashErr := s.hashFile()
	switch {
	case err != nil:
		return nil, err
	case hashErr != nil && r != nil && r.File != "": // a node without a hash has not needed the file so far
		return nil, hashErr
	case r == nil:
		r = &Record{File: hash}
		if contents, err := s.Read(ctx); err == nil { // icestormdb may have been removed after the import
			r.Contents = identify(contents)
		}
	case hash != "" && hash != r.File:
		if s.Replica { // even with the same contents: the other replicas may have gone on without it
			return nil, s.changed(dataDir)
		}
		contents, err := s.Read(ctx)
		if err != nil {
			return nil, fmt.Errorf("%w (its contents cannot be compared: %w)", s.changed(dataDir), err)
		} else if identify(contents) != r.Contents {
			return nil, s.changed(dataDir)
		}
		r.File = hash
	}
	return r, nil
}

// Confirm is Compare for a node that is about to serve. It stores the record.
func (s *Source) Confirm(ctx context.Context, dataDir, instance string, used bool) error {
	r, err := s.Compare(ctx, dataDir)
	if err != nil {
		return err
	}
	r.Instance, r.Used = cmp.Or(instance, r.Instance), r.Used || used
	return r.write(dataDir)
}

// CompareTimes is Compare for a data directory without a record. It returns an error if the database was written after
// the node last ran, and reports whether it was written after the node first ran.
func (s *Source) CompareTimes(dataDir string) (sinceImport bool, err error) {
	var times []time.Time
	entries, _ := os.ReadDir(dataDir) // the node reports a directory that it cannot read
	for _, e := range entries {
		if info, err := e.Info(); err == nil && e.Name() != datadir.Lock { // offline commands write the lock too
			times = append(times, info.ModTime())
		}
	}
	database, missing := s.stat()
	if missing != nil || len(times) == 0 {
		return false, nil
	}
	first, last := slices.MinFunc(times, time.Time.Compare), slices.MaxFunc(times, time.Time.Compare)
	written := database.ModTime()
	// A copy of both directories changes all times, in any order. If it came to the database last, it also changed that
	// directory, which IceStorm does not.
	if dir, err := os.Stat(s.Dir); err == nil && !dir.ModTime().Before(last) {
		const copying = time.Second
		written = written.Add(-copying)
	}
	if written.After(last) {
		err = s.changed(dataDir)
	}
	return written.After(first), err
}

func (s *Source) changed(dataDir string) error {
	return fmt.Errorf("IceStorm's database has changed since floe took its place, so choose a side, the same on every "+
		"replica: to import the database again, move %s away; to keep floe's state, move %s away", dataDir, s.file())
}

// Forget removes the record of a data directory, if it has one.
func Forget(dataDir string) error { return os.RemoveAll(filepath.Join(dataDir, recordFile)) }

// MarkUsed sets Used in the record of a data directory, if it has one.
func MarkUsed(dataDir string) error {
	r, err := ReadRecord(dataDir)
	if r == nil {
		return err
	}
	r.Used = true
	return r.write(dataDir)
}
