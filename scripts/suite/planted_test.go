package main

import (
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPlantedBugsAreListedAndHaveShortRuns(t *testing.T) {
	t.Chdir("../..")
	list := listPlanted()
	for _, b := range bugs {
		if !strings.Contains(list, b.name+" ") {
			t.Errorf("%s is not listed", b.name)
		}
		o, err := parseOptions(b.run)
		if err != nil {
			t.Fatalf("%s: %v", b.name, err)
		}
		if len(o.schedule()) == 0 {
			t.Errorf("%s: no fault in its run", b.name)
		}
	}
	if plantedTime > 30*time.Second {
		t.Errorf("a run takes %s", plantedTime)
	}
	if err := plantedRun([]string{"nothing"}); !errors.Is(err, errUsage) {
		t.Errorf("an unknown bug: %v", err)
	}
}

func TestPlantedPatchesApply(t *testing.T) {
	t.Chdir("../..")
	var patches []string
	for _, b := range bugs {
		patches = append(patches, "scripts/suite/planted/"+b.name+".patch")
	}
	if all, _ := filepath.Glob("scripts/suite/planted/*.patch"); len(all) != len(patches) {
		t.Errorf("patches %v, want %v", all, patches)
	}
	// The server is patched separately, so that the many packages between it and the others need no new build.
	ofServer := func(patch string) bool {
		return strings.Contains(patch, "/problem-") || strings.Contains(patch, "/relay-") || strings.Contains(patch, "/address-")
	}
	ofOthers := func(patch string) bool { return !ofServer(patch) }
	buildPatched(t, slices.DeleteFunc(slices.Clone(patches), ofServer), "./cluster", "./transport/nats")
	buildPatched(t, slices.DeleteFunc(patches, ofOthers), "./cmd/node/internal/server")
}

// buildPatched compiles packages that import every patched one.
func buildPatched(t *testing.T, patches []string, packages ...string) {
	t.Helper()
	overlay, err := writeOverlay(t.TempDir(), patches...)
	if err != nil {
		t.Fatal(err)
	}
	if testing.Short() {
		return
	}
	build := exec.Command("go", append([]string{"build", "-overlay", overlay}, packages...)...)
	if out, err := build.CombinedOutput(); err != nil {
		t.Errorf("the patched code does not compile: %v\n%s", err, out)
	}
}

func TestHunkMustMatchOnce(t *testing.T) {
	for source, want := range map[string]string{
		"x\na\nb\ny\n":    "x\na\nc\ny\n",
		"x\na\nbb\n":      "",
		"x\nxa\nb\n":      "",
		"x\na\nb\na\nb\n": "",
	} {
		if got, err := applyHunk(source, " a\n-b\n+c\n"); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v", source, got, err)
		}
	}
}
