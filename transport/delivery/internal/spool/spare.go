package spool

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// The records of a segment name no receiver, so they are useless without the manifest. The spare is a second copy of it.
// It is never synced, and may thus be a little older or damaged after a power loss. It exists only while the manifest does,
// which shows that a manifest is missing.
//
// The spare has the name of a segment of log 0, which no backlog uses. A release that does not maintain it therefore
// deletes it, and cannot leave one behind whose log ids have a new meaning.
const spareName = "0000000000000000.events"

// setAsidePrefix starts the name of a directory with files that a start could not use.
const setAsidePrefix = "set-aside-"

// copyToSpare repeats a write to the manifest. A spare that misses one is deleted until the manifest is next replaced.
func (s *Spool) copyToSpare(text []byte, offset int64) {
	flags := os.O_WRONLY
	if offset == 0 {
		flags |= os.O_CREATE | os.O_TRUNC
	}
	f, err := s.fs.Open(spareName, flags)
	if err == nil {
		_, err = f.WriteAt(text, offset)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		_ = s.fs.Remove(spareName) // if it stays, it is just older or damaged
	}
}

// loadSpare replaces a manifest that is missing or cannot be parsed. It sets aside that manifest and the segments that the
// spare does not account for, and deletes them from files.
func (s *Spool) loadSpare(files map[string]int64) error {
	j := &s.journal
	usable := false
	if size, exists := files[spareName]; exists {
		text, err := s.readFile(spareName, size)
		if err != nil {
			return err
		}
		j.state, err = parseManifest(text)
		usable = err == nil
	}
	if !j.state.Clean { // an older position would repeat events, which only a durable backlog may do
		maps.DeleteFunc(j.state.Backlogs, func(_ uint64, b *Backlog) bool { return !b.Durable })
	}
	listed := map[uint64]bool{}
	for r := range j.state.ranges() {
		listed[r.Log] = true
	}
	var unusable []string
	for name := range files {
		if !strings.HasSuffix(name, ".events") || name == spareName {
			continue
		}
		if g := parseName(name); g == nil || !listed[g.log] {
			unusable = append(unusable, name)
		}
	}
	// These go last, so that a start after a crash finds the same fault, and does not take the rest for garbage.
	unusable = append(unusable, manifestName)
	if !usable {
		unusable = append(unusable, spareName)
	}
	return s.setAside(files, unusable)
}

// setAside moves those of the named files that exist into a new directory, and updates files.
func (s *Spool) setAside(files map[string]int64, names []string) error {
	dir := setAsidePrefix + time.Now().UTC().Format("20060102-150405.000")
	for _, name := range names {
		if _, exists := files[name]; !exists {
			continue
		}
		if err := s.fs.Rename(name, dir+"/"+name); err != nil {
			return fmt.Errorf("set aside the files that cannot be used: %w", err)
		}
		delete(files, name)
		files[dir] = 0
	}
	return s.fs.SyncDir()
}

// setAsideIn returns the paths of the directories that this start and earlier ones have set aside.
func (s *Spool) setAsideIn(files map[string]int64) (paths []string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.HasPrefix(name, setAsidePrefix) {
			paths = append(paths, s.fs.Path(name))
		}
	}
	return paths
}
