package debian

import (
	"debug/buildinfo"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
)

// checkNotices checks that notices have Go's licence, one for each module that a binary links, and the NOTICE files.
func checkNotices(t *testing.T, binary, notices string) {
	t.Helper()
	info, err := buildinfo.ReadFile(binary)
	if err != nil || len(info.Deps) == 0 {
		t.Fatalf("no modules in %s: %v", binary, err)
	}
	want := []string{"== Go " + info.GoVersion + ": LICENSE\n\nCopyright 2009 The Go Authors", "Mozilla Public License", ": NOTICE\n"}
	for _, module := range info.Deps {
		want = append(want, "== "+module.Path+" "+module.Version+": ")
	}
	for _, text := range want {
		if !strings.Contains(notices, text) {
			t.Errorf("the notices lack %q", text)
		}
	}
}

func TestNoticesCoverTheLinkedModules(t *testing.T) {
	needs.Time(t)
	// The flags of build_static would compile every package again. TestPackage checks the notices of that build.
	const script = `cd ../.. && source scripts/build.sh && go build -buildvcs=false -o "$1" ./cmd/node && licence_notices "$1"`
	binary := filepath.Join(t.TempDir(), "floe")
	checkNotices(t, binary, run(t, "bash", "-c", script, "bash", binary))
}

func TestAModuleWithoutALicenceFailsTheBuild(t *testing.T) {
	const script = `cd ../.. && source scripts/build.sh && touch "$1/license.go" && print_licences example "$1"`
	out, err := exec.CommandContext(t.Context(), "bash", "-c", script, "bash", t.TempDir()).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "example has no licence file") {
		t.Errorf("got %s: %v", out, err)
	}
}
