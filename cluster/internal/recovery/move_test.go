package recovery

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
)

func tree(t *testing.T, dir string) (paths []string) {
	check(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, path)
		return err
	}))
	return paths
}

func TestRestoreRefusesALinkAndChangesNothing(t *testing.T) {
	for _, name := range []string{"spool", "snapshots/deeper"} {
		dir := poisonedDir(t)
		check(t, os.Symlink(t.TempDir(), filepath.Join(dir, name)))
		before := tree(t, dir)
		_, err := Restore(dir, StateFiles(dir), fsm.New(fsm.Config{}).View(), time.Now())
		if err == nil || !strings.Contains(err.Error(), name+" is a symbolic link") {
			t.Errorf("Restore with a link at %s = %v", name, err)
		}
		if after := tree(t, dir); !slices.Equal(before, after) {
			t.Errorf("files changed from %q to %q", before, after)
		}
	}
}

func TestRestoreIntoALinkedDirectorySetsTheClustersFilesAside(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	check(t, os.Symlink(poisonedDir(t), dir), os.WriteFile(filepath.Join(dir, "missed-withdrawal"), nil, 0o600))
	saved, err := Restore(dir, StateFiles(dir), fsm.New(fsm.Config{}).View(), time.Now())
	check(t, err)
	if !HasRestored(dir) || !exists(filepath.Join(saved, "missed-withdrawal")) {
		t.Errorf("files after the restore: %q", tree(t, dir+"/"))
	}
}

func TestFailedMoveCanBeUndone(t *testing.T) {
	dir := poisonedDir(t)
	before := tree(t, dir)
	var moved renames
	if err := moved.move(dir, t.TempDir(), "raft.db", "snapshots", "missing"); err == nil {
		t.Fatal("moved a missing file")
	}
	check(t, moved.undo())
	if after := tree(t, dir); !slices.Equal(before, after) {
		t.Errorf("files changed from %q to %q", before, after)
	}
}
