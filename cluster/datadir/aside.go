package datadir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/helddir"
)

// Aside is a kind of directory with files that were set aside. Only the operator deletes such a directory.
type Aside int

// These are made from a data directory, or from a spool.
const (
	BeforeRestore Aside = iota
	BeforeRecover
	BeforeJoin
	Superseded
	SpoolBeforeRestore // of a spool outside the data directory
	SpoolBeforeJoin    // made by v0.14.0 and older
	SpoolUnusable      // the spool also makes these itself, through its own file system
)

const (
	backupPrefix     = "backup-before-"
	supersededPrefix = "superseded-"

	inSeconds      = "20060102T150405Z"
	inMilliseconds = "20060102T150405.000Z"
)

// asides has the name of each kind: a prefix and a time.
var asides = [...]struct{ prefix, layout string }{
	BeforeRestore:      {backupPrefix + "restore-", inSeconds},
	BeforeRecover:      {backupPrefix + "recover-", inSeconds},
	BeforeJoin:         {backupPrefix + "join-", inSeconds},
	Superseded:         {supersededPrefix, inSeconds},
	SpoolBeforeRestore: {"-before-restore-", inMilliseconds},
	SpoolBeforeJoin:    {"before-join-", inMilliseconds},
	SpoolUnusable:      {"set-aside-", "20060102-150405.000"},
}

// place returns where the directories with files from dir are, and how their names begin.
func (a Aside) place(dir string) (parent, prefix string) {
	if a == SpoolBeforeRestore { // dir itself is renamed
		return filepath.Dir(dir), filepath.Base(dir) + asides[a].prefix
	}
	return dir, asides[a].prefix
}

// Path returns an unused path for the files that are set aside from dir.
func (a Aside) Path(dir string, now time.Time) string {
	parent, prefix := a.place(dir)
	first := filepath.Join(parent, prefix+now.UTC().Format(asides[a].layout))
	if a == Superseded { // these names have always ended in a random number
		first = fmt.Sprintf("%s-%d", first, rand.Uint32())
	}
	path := first
	for n := 2; ; n++ {
		if _, err := os.Lstat(path); err != nil { // creating the path reports any other error than its absence
			return path
		}
		path = fmt.Sprintf("%s-%d", first, n)
	}
}

// FindAside returns the path and kind of each directory that was set aside from the given data directories and spools.
func FindAside(dirs ...string) map[string]Aside {
	found := map[string]Aside{}
	for _, dir := range dirs {
		for kind := range Aside(len(asides)) {
			parent, prefix := kind.place(dir)
			entries, _ := os.ReadDir(parent) // a spool need not exist
			for _, e := range entries {
				unfinished := strings.HasSuffix(e.Name(), ".tmp")
				if e.IsDir() && strings.HasPrefix(e.Name(), prefix) && !unfinished {
					found[filepath.Join(parent, e.Name())] = kind
				}
			}
		}
	}
	return found
}

// Move moves the named entries, in order, to a directory that it creates if necessary, and syncs both directories. It
// stops at the first error, and returns the names that have moved.
func Move(from, to string, names ...string) (moved []string, err error) {
	if err := helddir.MkdirAll(to, 0o700); err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := helddir.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return moved, err
		}
		moved = append(moved, name)
	}
	return moved, errors.Join(atomicfile.SyncDir(to), atomicfile.SyncDir(from))
}
