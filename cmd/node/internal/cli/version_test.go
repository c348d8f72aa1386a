package cli

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

func TestVersionNamesReleaseAndCommit(t *testing.T) {
	const notArchived = "$Format"
	stamp := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789ab"}, {Key: "vcs.modified", Value: modified}}
	}
	for _, c := range []struct {
		linked         string
		settings       []debug.BuildSetting
		archived, want string
	}{
		{"1.2.3", stamp("false"), notArchived, "1.2.3"},
		{"", stamp("false"), notArchived, lastRelease + "+g0123456"},
		{"", stamp("true"), notArchived, lastRelease + "+g0123456.dirty"},
		{"", nil, "abcdef012345", lastRelease + "+gabcdef0"},
		{"", stamp("true"), "abcdef012345", lastRelease + "+gabcdef0"},
		{"", nil, notArchived, lastRelease + "+unknown"},
	} {
		if got := formatVersion(c.linked, c.settings, c.archived); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestLastReleaseIsCurrent(t *testing.T) {
	text, err := os.ReadFile("../../../../scripts/e2e/cluster/testdata/releases/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(text))
	if want := fields[len(fields)-2]; lastRelease != want {
		t.Errorf("lastRelease is %s, want %s", lastRelease, want)
	}
}
