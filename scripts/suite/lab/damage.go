package lab

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// damageable maps the file names that Damage accepts to their patterns in a data directory.
var damageable = map[string]string{
	"log":      "raft.db",
	"snapshot": "snapshots/*/state.bin",
	"meta":     "snapshots/*/meta.json",
	"identity": "identity.json",
	"spool":    "spool/*",
}

// Damage flips one bit in a file of a stopped node: its log, its newest snapshot, that snapshot's metadata, its
// identity or a file of its spool. If there is no such file, it falls back to the log. The place is given in
// thousandths of the used part of the file, and also selects the spool file. Damage returns the file's path and the
// byte offset.
func (n *Node) Damage(file string, place int) (path string, at int, err error) {
	if damageable[file] == "" || place < 0 || place > 999 {
		return "", 0, fmt.Errorf("damage %q at %d/1000: want log, snapshot, meta, identity or spool, and 0 to 999",
			file, place)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Process.alive() {
		return "", 0, fmt.Errorf("%s is running: stop it before damaging its files", n.Name)
	}
	if err := n.powerOn(); err != nil {
		return "", 0, err
	}
	if file == "spool" {
		path, err = pickFile(n.Data(), damageable[file], place)
	} else {
		path, err = newestFile(n.Data(), damageable[file])
	}
	if errors.Is(err, fs.ErrNotExist) {
		path, err = newestFile(n.Data(), damageable["log"])
	}
	if err != nil {
		return "", 0, err
	}
	if at, err = flip(path, place); err != nil {
		return "", 0, err
	}
	n.update(func() { n.Damaged = true })
	return path, at, n.lab.save()
}

// newestFile returns the most recently modified file in dir that matches pattern.
func newestFile(dir, pattern string) (string, error) {
	all, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		return "", err
	}
	var newest os.FileInfo
	path := ""
	for _, p := range all {
		info, err := os.Stat(p)
		if err != nil {
			return "", err
		}
		if newest == nil || info.ModTime().After(newest.ModTime()) {
			newest, path = info, p
		}
	}
	if path == "" {
		return "", fmt.Errorf("%s in %s: %w", pattern, dir, fs.ErrNotExist)
	}
	return path, nil
}

// pickFile returns one of the files that match pattern, selected by number. It skips those that a crash left without data.
func pickFile(dir, pattern string, number int) (string, error) {
	all, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		return "", err
	}
	all = slices.DeleteFunc(all, func(path string) bool {
		b, err := os.ReadFile(path)
		return err != nil || len(bytes.TrimRight(b, "\x00")) == 0
	})
	if len(all) == 0 {
		return "", fmt.Errorf("%s of %s: %w", pattern, dir, fs.ErrNotExist)
	}
	return all[number%len(all)], nil
}

// flip flips a bit in the first non-zero byte at or after place. Trailing zeros do not count towards the file's size,
// because most of a database file is unused.
func flip(path string, place int) (int, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	b, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	used := len(bytes.TrimRight(b, "\x00"))
	if used == 0 {
		return 0, fmt.Errorf("%s contains only zeros", path)
	}
	at := used * place / 1000
	for b[at] == 0 {
		at++
	}
	if _, err := f.WriteAt([]byte{b[at] ^ 1}, int64(at)); err != nil {
		return 0, err
	}
	return at, f.Sync()
}

// LogTail returns up to the last count lines that the node has logged since its latest start.
func (n *Node) LogTail(count int) (string, error) {
	b, err := os.ReadFile(n.Log())
	if err != nil {
		return "", err
	}
	text := string(b)
	if i := strings.LastIndex(text, startMark); i >= 0 {
		_, text, _ = strings.Cut(text[i:], "\n")
	}
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-count):], "\n"), nil
}
