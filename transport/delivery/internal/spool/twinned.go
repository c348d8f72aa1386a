package spool

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
)

// Twinned is a spool's directory whose marker (see markerName) has a twin outside it. The twin holds the directory's name,
// and so shows that a spool with durable backlogs has vanished as a whole.
type Twinned struct {
	FS
	Dir, Twin string
}

// Open creates the twin with the marker.
func (d Twinned) Open(name string, flag int) (File, error) {
	if name == markerName {
		if err := d.write(); err != nil {
			return nil, err
		}
	}
	return d.FS.Open(name, flag)
}

// Remove deletes the twin with the marker.
func (d Twinned) Remove(name string) error {
	if name == markerName {
		if err := d.erase(); err != nil {
			return err
		}
	}
	return d.FS.Remove(name)
}

// Vanished returns the directory that the twin names, and whether that is missing or empty. A spool that was moved to Dir
// has not vanished.
func (d Twinned) Vanished() (dir string, vanished bool) {
	name, err := os.ReadFile(d.Twin)
	if err != nil {
		return "", false
	}
	dir = string(name)
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(filepath.Dir(d.Twin), dir)
	}
	entries, _ := os.ReadDir(dir) // an unreadable spool delivers nothing either
	return dir, len(entries) == 0 && !d.hasMarker()
}

// Appeared reports whether Dir has durable backlogs that the previous process did not have.
func (d Twinned) Appeared() bool {
	_, err := os.Stat(d.Twin)
	return errors.Is(err, fs.ErrNotExist) && d.hasMarker()
}

func (d Twinned) hasMarker() bool {
	_, err := os.Stat(filepath.Join(d.Dir, markerName))
	return err == nil
}

// Reset makes the twin agree with the marker.
func (d Twinned) Reset() error {
	if !d.hasMarker() {
		return d.erase()
	}
	return d.write()
}

func (d Twinned) write() error {
	name, err := filepath.Abs(d.Dir)
	if err != nil {
		return err
	}
	if filepath.Dir(d.Dir) == filepath.Dir(d.Twin) { // they may be moved together
		name = filepath.Base(d.Dir)
	}
	return atomicfile.Replace(d.Twin, func(f *os.File) error {
		_, err := f.WriteString(name)
		return err
	})
}

func (d Twinned) erase() error {
	if err := helddir.Remove(d.Twin); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
