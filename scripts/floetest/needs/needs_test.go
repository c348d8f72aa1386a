package needs_test

import (
	"cmp"
	"os"
	"os/exec"
	"testing"

	"floe/scripts/floetest/needs"
)

// recorder records how a test would have ended.
type recorder struct {
	testing.TB
	end string
}

func (r *recorder) Helper()               {}
func (r *recorder) Skip(...any)           { r.end = cmp.Or(r.end, "skipped") }
func (r *recorder) Skipf(string, ...any)  { r.Skip() }
func (r *recorder) Fatalf(string, ...any) { r.end = cmp.Or(r.end, "failed") }

func outcome(check func(testing.TB)) string {
	var r recorder
	check(&r)
	return cmp.Or(r.end, "ran")
}

func TestMissingFailsOnlyInCI(t *testing.T) {
	for ci, want := range map[string]string{"": "skipped", "false": "skipped", "true": "failed", "1": "failed"} {
		t.Setenv("CI", ci)
		if got := outcome(func(t testing.TB) { needs.Missing(t, "disks") }); got != want {
			t.Errorf("CI=%q: %s, want %s", ci, got, want)
		}
	}
}

func TestSoakRunsOnlyInItsStep(t *testing.T) {
	for running, want := range map[string]string{"": "skipped", "chart": "skipped", "long": "ran", "1": "ran"} {
		t.Setenv("FLOE_SOAK", running)
		if got := outcome(func(t testing.TB) { needs.Soak(t, "long") }); got != want {
			t.Errorf("FLOE_SOAK=%q: %s, want %s", running, got, want)
		}
	}
}

func TestMissingCommitFailsInCIOnlyInAFullClone(t *testing.T) {
	needs.Tool(t, "git")
	t.Setenv("CI", "true")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	dir := t.TempDir()
	t.Chdir(dir)
	setUp := exec.Command("sh", "-ec", `git init -q full; cd full; touch go.mod; git add go.mod
		for i in 1 2; do git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m $i; done
		mkdir vendored; touch vendored/go.mod; cd ..; git clone -q --depth 1 "file://$PWD/full" shallow; mkdir archive`)
	if out, err := setUp.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, test := range []struct{ tree, commit, want string }{
		{"full", "HEAD~", "ran"},
		{"full", "a4877b2", "failed"},
		{"full/vendored", "a4877b2", "skipped"},
		{"shallow", "HEAD~", "skipped"},
		{"archive", "a4877b2", "skipped"},
	} {
		t.Chdir(dir + "/" + test.tree)
		if got := outcome(func(t testing.TB) { needs.Commit(t, test.commit) }); got != test.want {
			t.Errorf("%s in %s: %s, want %s", test.commit, test.tree, got, test.want)
		}
	}
}

func TestHeavyRunsOnlyOnRequestOrInASoakStep(t *testing.T) {
	for _, test := range []struct{ heavy, soak, want string }{{want: "skipped"}, {heavy: "1", want: "ran"}, {soak: "drills", want: "ran"}} {
		t.Setenv("FLOE_TEST_HEAVY", test.heavy)
		t.Setenv("FLOE_SOAK", test.soak)
		if got := outcome(needs.Heavy); got != test.want {
			t.Errorf("%+v: %s", test, got)
		}
	}
}
