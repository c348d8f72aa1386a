package cli

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Undo files in the state directory are deleted beyond this age, and beyond this total size in bytes.
const (
	undoAge   = 30 * 24 * time.Hour
	undoBytes = 1 << 30
)

// saveUndo implements client.Config.SaveUndo. Containers often have no home directory, or no temporary one.
func (s *session) saveUndo(content []byte) error {
	own := s.undoDir()
	name := fmt.Sprintf("floe-%s-%.6s.undo", time.Now().UTC().Format("20060102-150405"), rand.Text())
	var failures []string
	for _, dir := range []string{own, os.TempDir(), "."} {
		if dir == "" {
			continue
		}
		path, err := filepath.Abs(filepath.Join(dir, name))
		if err == nil && dir == own {
			removeOldUndoFiles(own, undoBytes-int64(len(content)))
			err = os.MkdirAll(own, 0o700)
		}
		if err == nil {
			err = writeAtomically(path, func(w io.Writer) error {
				_, err := w.Write(content)
				return err
			})
		}
		if err == nil {
			s.meter.stop()
			fprintf(s.err, "saved what this change replaces, which revert cannot restore; to undo: floe apply %s\n", shellWord(path))
			return nil
		}
		failures = append(failures, err.Error())
	}
	return fmt.Errorf("nothing was changed, because the undo file cannot be saved; set XDG_STATE_HOME to a writable directory: %s",
		strings.Join(failures, "; "))
}

// undoDir returns the directory for undo files, or "" if the user has no state directory.
func (s *session) undoDir() string {
	if s.env == nil {
		return ""
	}
	if state, _ := s.env("XDG_STATE_HOME"); state != "" {
		return filepath.Join(state, "floe", "undo")
	}
	home, _ := s.env("HOME")
	if _, err := os.Stat(home); err != nil {
		return ""
	}
	return filepath.Join(home, ".local", "state", "floe", "undo")
}

// removeOldUndoFiles keeps the newest files that fit in room. A failure leaves more files, and so is ignored.
func removeOldUndoFiles(dir string, room int64) {
	entries, _ := os.ReadDir(dir)
	for _, e := range slices.Backward(entries) {
		info, err := e.Info()
		if ours, _ := filepath.Match("floe-*.undo", e.Name()); err != nil || !ours {
			continue
		}
		if room -= info.Size(); room < 0 || time.Since(info.ModTime()) > undoAge {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
