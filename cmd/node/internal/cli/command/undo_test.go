package command

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestOldUndoFilesAreRemovedByAgeAndSize(t *testing.T) {
	dir, old := t.TempDir(), time.Now().Add(-undoAge-time.Hour)
	for _, name := range []string{"floe-1.undo", "floe-2.undo", "floe-3.undo", "floe-4.undo", "a-copy.undo"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chtimes(filepath.Join(dir, "floe-3.undo"), old, old); err != nil {
		t.Fatal(err)
	}
	removeOldUndoFiles(dir, 3)
	left, _ := filepath.Glob(dir + "/*")
	if want := []string{dir + "/a-copy.undo", dir + "/floe-2.undo", dir + "/floe-4.undo"}; !slices.Equal(left, want) {
		t.Errorf("left %v", left)
	}
}
