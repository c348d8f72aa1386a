package cli

import (
	"os"
	"strings"
	"testing"
)

func TestVersionNamesReleaseOrCommit(t *testing.T) {
	const pseudo, unfilled = "v0.0.0-20260102030405-0123456789ab", "$Format:%h$"
	for _, c := range []struct{ linked, stamped, archived, want string }{
		{"1.2.3", pseudo, unfilled, "1.2.3"},
		{"", pseudo, unfilled, pseudo},
		{"", "(devel)", "0123456", lastRelease + "+g0123456"},
		{"", "(devel)", unfilled, lastRelease + "+unknown"},
		{"", "", unfilled, lastRelease + "+unknown"},
	} {
		if got := bestVersion(c.linked, c.stamped, c.archived); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestLastReleaseIsCurrent(t *testing.T) {
	text, err := os.ReadFile("../../../../scripts/ops/testdata/releases/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(text))
	if want := fields[len(fields)-2]; lastRelease != want {
		t.Errorf("lastRelease is %s, want %s", lastRelease, want)
	}
}
