package debian

import (
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
)

// The test builds the last commit, in a clone without tags and in a source archive.
func TestEveryBuildReportsReleaseAndCommit(t *testing.T) {
	needs.Soak(t, "package")
	needs.Commit(t, "HEAD")
	t.Setenv("TZ", "UTC")
	t.Setenv("GOARCH", runtime.GOARCH)
	release := strings.TrimSpace(run(t, "sed", "-n", `s/^version: \(.*\)-dev$/\1/p`, "../deploy/helm/floe/Chart.yaml"))
	build := run(t, "git", "log", "-1", "--date=format-local:%Y%m%d%H%M%S", "--format=format:dev.%cd+g") + run(t, "git", "rev-parse", "HEAD")[:7]
	t.Setenv("TZ", "Asia/Tokyo") // the version must not depend on it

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
			if got, want := run(t, filepath.Join(out, binary), "version"), "floe v"+release+"-"+build+","; !strings.HasPrefix(got, want) {
				t.Errorf("%s, %s: version = %q, want %q", tree, binary, got, want)
			}
		}
		want := filepath.Join(out, "floe_"+release+"~"+build+"_"+runtime.GOARCH+".deb")
		if debs, _ := filepath.Glob(filepath.Join(out, "*.deb")); len(debs) != 1 || debs[0] != want {
			t.Errorf("%s: packages = %q, want %s", tree, debs, want)
		}
	}
}
