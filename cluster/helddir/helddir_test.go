package helddir_test

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"floe/cluster/helddir"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write creates files, and their directories, without a check.
func write(t *testing.T, dir string, names ...string) {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o700))
	for _, name := range names {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte("volume"), 0o600))
	}
}

// hold holds a directory in which "state" and "spool" are a node's entries. It counts the calls of OnReplaced.
func hold(t *testing.T, path string) (*helddir.Dir, *atomic.Int32) {
	calls := new(atomic.Int32)
	d := helddir.Hold(helddir.Config{
		Path:        path,
		IsNodeEntry: func(name string) bool { return name == "state" || name == "spool" },
		OnReplaced:  func(*helddir.ReplacedError) { calls.Add(1) },
	})
	t.Cleanup(d.Release)
	return d, calls
}

// replace puts a new directory with these files at path, and returns where the former one is now.
func replace(t *testing.T, path string, names ...string) (former string) {
	t.Helper()
	former = filepath.Join(t.TempDir(), "former")
	must(t, os.Rename(path, former))
	write(t, path, names...)
	return former
}

func isReplaced(err error) bool { return errors.As(err, new(*helddir.ReplacedError)) }

func TestReplacementIsRefusedOnlyIfItHasANodesFiles(t *testing.T) {
	for name, test := range map[string]struct {
		files   []string
		refused bool
	}{
		"empty":                     {},
		"other files":               {files: []string{"README", "lost+found/1", "other/state"}},
		"a node's file":             {files: []string{"README", "state"}, refused: true},
		"a file in a node's folder": {files: []string{"spool/failed/a", "z"}, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "data")
			write(t, path, "state")
			d, calls := hold(t, path)
			must(t, helddir.Check(filepath.Join(path, "state")))
			if d.Hidden() {
				t.Error("the directory is hidden at first")
			}

			replace(t, path, test.files...)
			err := helddir.Check(filepath.Join(path, "state"))
			if isReplaced(err) != test.refused || (calls.Load() == 1) != test.refused {
				t.Errorf("Check = %v after %d calls of OnReplaced, want a refusal: %t", err, calls.Load(), test.refused)
			}
			if !d.Hidden() {
				t.Error("the directory is not hidden")
			}
		})
	}
}

func TestEveryWriteLeavesAReplacementUntouched(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	write(t, path)
	hold(t, path)
	replace(t, path, "state")

	state, other := filepath.Join(path, "state"), filepath.Join(path, "other")
	_, openErr := helddir.OpenFile(state, os.O_WRONLY|os.O_TRUNC, 0o600)
	for name, err := range map[string]error{
		"OpenFile": openErr, "Mkdir": helddir.Mkdir(other, 0o700), "MkdirAll": helddir.MkdirAll(other, 0o700),
		"Rename": helddir.Rename(state, other), "Remove": helddir.Remove(state), "RemoveAll": helddir.RemoveAll(state),
	} {
		if !isReplaced(err) {
			t.Errorf("%s = %v", name, err)
		}
	}

	entries, _ := os.ReadDir(path)
	if content, _ := os.ReadFile(state); len(entries) != 1 || string(content) != "volume" {
		t.Errorf("the replacement has %v, and the state %q", entries, content)
	}
}

func TestDirectoryThatWasMissingIsComparedWhenItAppears(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	d, _ := hold(t, path)
	must(t, helddir.Check(path))
	write(t, path, "state")
	if err := helddir.Check(path); !isReplaced(err) || d.Hidden() {
		t.Errorf("Check = %v, Hidden = %t", err, d.Hidden())
	}
}

func TestRepointedLinkIsAReplacement(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "data")
	write(t, dir, "a/state", "b/state")
	must(t, os.Symlink("a", link))
	hold(t, link)
	must(t, helddir.Check(link))

	must(t, os.Remove(link))
	must(t, os.Symlink("b", link))
	if err := helddir.Check(link); !isReplaced(err) {
		t.Errorf("Check = %v", err)
	}
}

func TestAcceptedReplacementMayFillAndTheFirstDirectoryMayReturn(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	write(t, path, "state")
	d, _ := hold(t, path)

	first := replace(t, path)
	for range 2 {
		must(t, helddir.Check(path))
		write(t, path, "state")
		must(t, helddir.Check(path))
		replace(t, path)
	}

	must(t, os.Remove(path))
	if !d.Hidden() {
		t.Error("a missing directory is not hidden")
	}
	must(t, os.Rename(first, path))
	must(t, helddir.Check(path))
	if d.Hidden() {
		t.Error("the directory is still hidden")
	}
}

func TestDirectoriesThatTheNodeMakesAgainAreAccepted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	spool := filepath.Join(path, "spool")
	write(t, spool, "state")
	_, outerCalls := hold(t, path)
	_, innerCalls := hold(t, spool)

	for range 20 {
		must(t, os.RemoveAll(path))
		var writers sync.WaitGroup
		for range 4 {
			writers.Go(func() {
				if err := helddir.MkdirAll(filepath.Join(spool, "state"), 0o700); err != nil {
					t.Error(err)
				}
				if err := os.WriteFile(filepath.Join(spool, "state", "file"), nil, 0o600); err != nil {
					t.Error(err)
				}
			})
		}
		writers.Wait()
		must(t, helddir.Check(path))
	}
	if outerCalls.Load()+innerCalls.Load() > 0 {
		t.Error("OnReplaced was called")
	}
}

func TestInnerDirectoryIsNotCreatedInAReplacedOuterOne(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	spool := filepath.Join(path, "spool")
	write(t, spool)
	hold(t, spool)
	hold(t, path)

	replace(t, path, "state")
	if err := helddir.Mkdir(spool, 0o700); !isReplaced(err) {
		t.Errorf("Mkdir = %v", err)
	}
	write(t, spool)
	if err := helddir.Check(filepath.Join(spool, "state")); !isReplaced(err) {
		t.Errorf("Check of an empty inner directory = %v", err)
	}
}

func TestInnerDirectoryIsComparedAlthoughTheOuterOneStays(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	spool := filepath.Join(path, "spool")
	write(t, spool)
	hold(t, path)
	hold(t, spool)

	replace(t, spool, "state")
	must(t, helddir.Check(filepath.Join(path, "state")))
	if err := helddir.Check(filepath.Join(spool, "state")); !isReplaced(err) {
		t.Errorf("Check = %v", err)
	}
}

func TestOnlyPathsInAHeldDirectoryAreChecked(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	write(t, "data")
	d, _ := hold(t, "./data/")
	replace(t, "data", "state")

	for _, path := range []string{"data2/state", ".", "data/../other", "/data/state"} {
		if err := helddir.Check(path); err != nil {
			t.Errorf("Check(%q) = %v", path, err)
		}
	}
	for _, path := range []string{"data/state", filepath.Join(dir, "data/state")} {
		if err := helddir.Check(path); !isReplaced(err) {
			t.Errorf("Check(%q) = %v", path, err)
		}
	}
	d.Release()
	must(t, helddir.Check("data/state"))
}

func TestReplacedWorkingDirectoryIsAReplacement(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "work")
	write(t, dir, "state")
	t.Chdir(dir)
	hold(t, ".")
	replace(t, dir, "state")
	if err := helddir.Check("state"); !isReplaced(err) {
		t.Errorf("Check = %v", err)
	}
}

func BenchmarkCheck(b *testing.B) {
	path := b.TempDir()
	defer helddir.Hold(helddir.Config{Path: path}).Release()
	file := filepath.Join(path, "state")
	for b.Loop() {
		if err := helddir.Check(file); err != nil {
			b.Fatal(err)
		}
	}
}
