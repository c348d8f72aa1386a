package main

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/schedule"
)

func TestPlantedBugsAreListedAndHaveShortRuns(t *testing.T) {
	list := listPlanted()
	for _, b := range bugs {
		if !strings.Contains(list, b.name+" ") {
			t.Errorf("%s is not listed", b.name)
		}
		o := options{Workload: b.workload, Nemesis: []schedule.Kind{b.nemesis}, Nodes: 3, Time: plantedTime, Seed: b.seed}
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
	overlay, err := writeOverlay(t.TempDir(), patches...)
	if err != nil {
		t.Fatal(err)
	}
	if testing.Short() {
		return
	}
	// These packages import every other patched package.
	build := exec.Command("go", "build", "-overlay", overlay, "./cluster", "./transport/delivery")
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
