package iceimport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// SuccessorFile is the file beside IceStorm's database that holds its Successor. Unlike a Record, it outlasts the loss or
// a change of the data directory.
const SuccessorFile = "superseded-by-floe.json"

// Successor says where the state is that has superseded a database.
type Successor struct {
	// Dir is the data directory. If that is inside the database directory, the file has a relative path, so that a copy
	// of the database directory refers to itself.
	Dir string `json:"data"`
	// File is Record.File.
	File string `json:"file"`
}

func (s *Source) successorPath() string { return filepath.Join(s.Dir, SuccessorFile) }

// Successor returns the successor of the database, or nil if it has none.
func (s *Source) Successor() (*Successor, error) {
	b, err := os.ReadFile(s.successorPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	next := new(Successor)
	if err := json.Unmarshal(b, next); err != nil {
		return nil, fmt.Errorf("%s: %w; remove that file if floe's data directory has not changed", s.successorPath(), err)
	}
	if !filepath.IsAbs(next.Dir) {
		next.Dir = filepath.Join(s.Dir, next.Dir)
	}
	return next, nil
}

// Supersede records that the state in dataDir has superseded the database.
func (s *Source) Supersede(dataDir string) error {
	if _, err := os.Stat(s.Dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	record, err := ReadRecord(dataDir)
	if record == nil {
		return err
	}
	data, dataErr := filepath.Abs(dataDir)
	database, err := filepath.Abs(s.Dir)
	if err != nil || dataErr != nil {
		return errors.Join(err, dataErr)
	}
	next := Successor{Dir: strings.TrimPrefix(data, database+string(filepath.Separator)), File: record.File}
	record.Serves = s.serves()
	return errors.Join(writeJSON(s.successorPath(), next), record.write(dataDir))
}

// CheckNotSuperseded returns an error if the database has a successor, and IceStorm has not run since. Releases up to
// v0.5.0 wrote no SuccessorFile, so the records in dataDirs count too.
func (s *Source) CheckNotSuperseded(dataDirs []string) error {
	hash, err := s.hashFile()
	if err != nil || hash == "" {
		return err
	}
	refuse := func(dir, evidence string) error {
		return fmt.Errorf("%s is older than the state that floe had in %s, which is missing or not that of a stopped member: "+
			"make that state available, or restore a backup with floe restore FILE --data DIR; to import the old "+
			"database anyway, rename %s", s.file(), dir, evidence)
	}
	for _, dir := range dataDirs {
		if r, _ := ReadRecord(dir); r != nil && r.Used && r.File == hash {
			return refuse(dir, filepath.Join(dir, recordFile))
		}
	}
	next, err := s.Successor()
	if next != nil && next.File == hash {
		return refuse(next.Dir, s.successorPath())
	}
	return err
}

// ReplacedBy returns the Summary.Digest of the database that the state in dataDir has replaced. It returns an error if
// the database has changed since.
func (s *Source) ReplacedBy(ctx context.Context, dataDir string) (digest string, err error) {
	if r, _ := ReadRecord(dataDir); r == nil { // Compare reports the error
		if _, err := s.CompareTimes(dataDir); err != nil {
			return "", err
		}
	}
	r, err := s.Compare(ctx, dataDir)
	if err != nil {
		return "", err
	}
	digest, _, _ = strings.Cut(r.Contents, "/")
	return digest, nil
}
