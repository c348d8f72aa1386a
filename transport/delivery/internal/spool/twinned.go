package spool

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"floe/cluster/atomicfile"
)

// Witness is a spool's directory whose marker (see markerName) has a twin outside it. The twin holds the directory's name,
// and so shows that a spool with durable backlogs has vanished as a whole.
type Witness struct {
	FS
	Dir, Twin string
}

// Open creates the twin with the marker.
func (w Witness) Open(name string, flag int) (File, error) {
	if name == markerName {
		if err := w.write(); err != nil {
			return nil, err
		}
	}
	return w.FS.Open(name, flag)
}

// Remove deletes the twin with the marker.
func (w Witness) Remove(name string) error {
	if name == markerName {
		if err := w.erase(); err != nil {
			return err
		}
	}
	return w.FS.Remove(name)
}

// Vanished returns the directory that the twin names, and whether that is missing or empty. A spool that was moved to Dir
// has not vanished.
func (w Witness) Vanished() (dir string, vanished bool) {
	name, err := os.ReadFile(w.Twin)
	if err != nil {
		return "", false
	}
	dir = string(name)
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(filepath.Dir(w.Twin), dir)
	}
	entries, _ := os.ReadDir(dir) // an unreadable spool delivers nothing either
	return dir, len(entries) == 0 && !w.hasMarker()
}

// Appeared reports whether Dir has durable backlogs that the previous process did not have.
func (w Witness) Appeared() bool {
	_, err := os.Stat(w.Twin)
	return errors.Is(err, fs.ErrNotExist) && w.hasMarker()
}

func (w Witness) hasMarker() bool {
	_, err := os.Stat(filepath.Join(w.Dir, markerName))
	return err == nil
}

// Reset makes the twin agree with the marker.
func (w Witness) Reset() error {
	if !w.hasMarker() {
		return w.erase()
	}
	return w.write()
}

func (w Witness) write() error {
	name, err := filepath.Abs(w.Dir)
	if err != nil {
		return err
	}
	if filepath.Dir(w.Dir) == filepath.Dir(w.Twin) { // they may be moved together
		name = filepath.Base(w.Dir)
	}
	return atomicfile.Replace(w.Twin, func(f *os.File) error {
		_, err := f.WriteString(name)
		return err
	})
}

func (w Witness) erase() error {
	if err := os.Remove(w.Twin); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
