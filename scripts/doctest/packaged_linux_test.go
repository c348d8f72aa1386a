package doctest_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
)

// The archives and the Debian package have the manual, but not the source that it links to.
func TestLinksOfThePackagedManualResolve(t *testing.T) {
	needs.Tool(t, "bash")
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", `source scripts/build.sh; copy_manual "$0"`, dir)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("copy the manual: %v\n%s", err, out)
	}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil || len(paths) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, path := range paths {
			checkLinks(t, path, read(t, path))
		}
	}
	const want = "values.yaml (in the source: `scripts/deploy/helm/floe/values.yaml`)"
	if !strings.Contains(read(t, filepath.Join(dir, "docs/operate/kubernetes.md")), want) {
		t.Errorf("the page of the chart lacks %q", want)
	}
}
