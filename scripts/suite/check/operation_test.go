package check_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/check"
)

func wantNamed(t *testing.T, v check.Verdict, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(v.String(), part) {
			t.Errorf("%q is missing in %s", part, v)
		}
	}
}

func TestViolationsNameADestroyThatWasAppliedTwice(t *testing.T) {
	b := builder{now: int64(2 * time.Second)}
	b.created("a", 1)
	b.refused("destroy", "a")
	b.final("n2", nil, nil)
	dir := t.TempDir()

	const want = `operation 2 (destroy topic "a" on n1 at 2.0 s): refused`
	wantNamed(t, check.Set(b.ops).Verdict, want)
	wantNamed(t, check.Register(b.ops, time.Minute, dir), want)
	picture, err := os.ReadFile(filepath.Join(dir, "history-topic_a.html"))
	if !strings.Contains(string(picture), "on n1 at 2.0 s): refused") {
		t.Errorf("the picture does not name the operation (error %v)", err)
	}
}
