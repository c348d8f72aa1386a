package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func writeNew(f *os.File) error {
	_, err := f.WriteString("new")
	return err
}

func oldFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFileIsSyncedBeforeAndItsDirectoryAfterTheRename(t *testing.T) {
	path := oldFile(t)
	var synced []string
	err := replace(path, writeNew, func(f *os.File) error {
		content, err := os.ReadFile(path)
		synced = append(synced, fmt.Sprintf("directory %t, %s", f.Name() == filepath.Dir(path), content))
		return err
	})
	if err != nil || !slices.Equal(synced, []string{"directory false, old", "directory true, new"}) {
		t.Errorf("got %q, %v", synced, err)
	}
}

func TestFailedWriteOrSyncLeavesOnlyTheOldFile(t *testing.T) {
	path := oldFile(t)
	fail := func(*os.File) error { return syscall.ENOSPC }
	for _, err := range []error{Replace(path, fail), replace(path, writeNew, fail)} {
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("got %v", err)
		}
	}
	content, _ := os.ReadFile(path)
	entries, _ := os.ReadDir(filepath.Dir(path))
	if string(content) != "old" || len(entries) != 1 {
		t.Errorf("got %q and the files %v", content, entries)
	}
}

func TestErrorsNameTheTarget(t *testing.T) {
	for _, path := range []string{t.TempDir(), filepath.Join(t.TempDir(), "missing", "f")} {
		err := Replace(path, writeNew)
		if err == nil || !strings.Contains(err.Error(), path+":") || strings.Contains(err.Error(), ".tmp") {
			t.Errorf("%s: got %v", path, err)
		}
	}
}
