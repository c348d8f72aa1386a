package floetest

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"floe/scripts/floetest/needs"
)

// releases caches the paths of the binaries built so far, by commit.
var releases struct {
	sync.Mutex
	built map[string]string
}

// BuildRelease builds floe at a commit of this repository, once per test binary, and returns its path. It skips the
// test in a source archive or a shallow clone, and in a plain go test; see [needs.Heavy].
func BuildRelease(t testing.TB, commit string) string {
	t.Helper()
	needs.Heavy(t)
	needs.Commit(t, commit)
	releases.Lock()
	defer releases.Unlock()
	if path := releases.built[commit]; path != "" {
		return path
	}
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	tree := t.TempDir()
	files, err := exec.Command("git", "-C", root, "archive", commit).Output()
	if err != nil {
		t.Fatalf("git archive %s: %v", commit, err)
	}
	run(t, tree, files, "tar", "-x")
	path := filepath.Join(scratch, "floe-"+commit[:12])
	// The flags of the environment apply, so the dependencies are not compiled again.
	run(t, tree, nil, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", path, "./cmd/node")
	if releases.built == nil {
		releases.built = map[string]string{}
	}
	releases.built[commit] = path
	return path
}

func run(t testing.TB, dir string, stdin []byte, name string, args ...string) {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stdin = dir, bytes.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}
