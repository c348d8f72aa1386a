// Package latevolume tests that code does not write into a directory that has replaced the one that it has opened.
package latevolume

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/cluster/helddir"
)

// Mount holds dir, and then replaces it with a copy, as a volume with a node's files would. The test fails if the copy has
// changed at its end.
func Mount(t *testing.T, dir string) {
	t.Helper()
	held := helddir.Hold(helddir.Config{
		Path: dir, IsNodeEntry: func(string) bool { return true }, OnReplaced: func(*helddir.ReplacedError) {},
	})
	t.Cleanup(held.Release)

	hidden := filepath.Join(t.TempDir(), "hidden")
	if err := os.Rename(dir, hidden); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(hidden)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "volume"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	before := Content(t, dir)
	t.Cleanup(func() { WantContent(t, dir, before) })
}

// Content returns the content of each file in a tree, and an empty text for each directory.
func Content(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !entry.IsDir() {
			content, err = os.ReadFile(filepath.Join(dir, name))
		}
		all[name] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// WantContent fails the test unless a tree still has the result of [Content].
func WantContent(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	if diff := cmp.Diff(want, Content(t, dir)); diff != "" {
		t.Errorf("the volume has changed (-before +after):\n%.2000s", diff)
	}
}
