package cli

import (
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"floe/scripts/floetest/needs"
)

const topOfTree = "../../../../"

func TestVersionIsAPreReleaseWithTimeAndCommit(t *testing.T) {
	const notArchived = "$Format" + ":%H %ct$"
	stamp := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{
			{Key: "vcs.revision", Value: "0123456789ab"}, {Key: "vcs.time", Value: "2026-12-27T09:15:00Z"}, {Key: "vcs.modified", Value: modified},
		}
	}
	for _, c := range []struct {
		linked         string
		settings       []debug.BuildSetting
		archived, want string
	}{
		{"1.2.3", stamp("false"), notArchived, "1.2.3"},
		{"", stamp("false"), notArchived, nextRelease + "-dev.20261227091500+g0123456"},
		{"", stamp("true"), notArchived, nextRelease + "-dev.20261227091500+g0123456.dirty"},
		{"", nil, "abcdef012345 1000000000", nextRelease + "-dev.20010909014640+gabcdef0"},
		{"", stamp("true"), "abcdef012345 1000000000", nextRelease + "-dev.20010909014640+gabcdef0"},
		{"", nil, notArchived, nextRelease + "-dev+unknown"},
	} {
		if got := formatVersion(c.linked, c.settings, c.archived); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// Helm orders versions by SemVer, and dpkg by its own rules.
func TestVersionsSortBetweenTheLastReleaseAndTheNext(t *testing.T) {
	dpkg := needs.Tool(t, "dpkg")
	releases, err := os.ReadFile(topOfTree + "scripts/e2e/cluster/testdata/releases/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	fromScript := func(command string) string {
		out, err := exec.Command("bash", "-ec", "cd "+topOfTree+"; source scripts/build.sh; "+command).Output()
		if err != nil {
			t.Fatalf("%s: %v", command, err)
		}
		return strings.TrimSpace(string(out))
	}
	fields := strings.Fields(string(releases))
	last := fields[len(fields)-2]
	for _, rising := range [][]string{
		{last, formatVersion("", nil, ""), formatVersion("", nil, "fffffff 1000000000"), formatVersion("", nil, "0000000 1000000001"), nextRelease + "-rc.1", nextRelease},
		{last, fromScript("echo $program_version"), nextRelease},
		{last, fromScript("sed -n 's/^version: /v/p' scripts/deploy/helm/floe/Chart.yaml"), nextRelease},
	} {
		for i, later := range rising[1:] {
			if semver.Compare(rising[i], later) >= 0 {
				t.Errorf("SemVer: %s is not before %s", rising[i], later)
			}
			a, b := fromScript("debian_version "+rising[i]), fromScript("debian_version "+later)
			if out, err := exec.Command(dpkg, "--compare-versions", a, "lt", b).CombinedOutput(); err != nil || len(out) > 0 {
				t.Errorf("dpkg: %s is not before %s: %v %s", a, b, err, out)
			}
		}
	}
}
