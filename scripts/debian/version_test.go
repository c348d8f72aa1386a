package debian

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
)

// The test builds the last commit, in a clone without tags and in a source archive.
func TestEveryBuildReportsReleaseAndCommit(t *testing.T) {
	needs.Soak(t, "package")
	needs.Commit(t, "HEAD")
	releases, err := os.ReadFile("../e2e/cluster/testdata/releases/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(releases))
	release, commit := fields[len(fields)-2], run(t, "git", "rev-parse", "HEAD")[:7]

	dir := t.TempDir()
	run(t, "git", "clone", "--quiet", "--no-tags", "../..", filepath.Join(dir, "clone"))
	t.Chdir(dir)
	run(t, "sh", "-ec", "mkdir archive; git -C clone archive HEAD | tar -x -C archive")
	for _, tree := range []string{"clone", "archive"} {
		out := filepath.Join(dir, tree+" output")
		run(t, tree+"/scripts/install", tree+" output")
		run(t, tree+"/scripts/package", "--out", out)
		run(t, "go", "build", "-C", tree, "-buildvcs=auto", "-o", filepath.Join(out, "plain"), "./cmd/node")
		for _, binary := range []string{"bin/floe", "floe", "plain"} {
			if got, want := run(t, filepath.Join(out, binary), "version"), "floe "+release+"+g"+commit+","; !strings.HasPrefix(got, want) {
				t.Errorf("%s, %s: version = %q, want %q", tree, binary, got, want)
			}
		}
		want := regexp.MustCompile("/floe_" + release[1:] + `\+\d{14}\.g` + commit + "_" + runtime.GOARCH + ".deb$")
		if debs, _ := filepath.Glob(filepath.Join(out, "*.deb")); len(debs) != 1 || !want.MatchString(debs[0]) {
			t.Errorf("%s: packages = %q, want %s", tree, debs, want)
		}
	}
}
