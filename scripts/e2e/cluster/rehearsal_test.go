package cluster

import (
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest"
)

func TestRehearsalIsInStandbyAlsoAfterProductionWasRestoredAndFromACopysBackup(t *testing.T) {
	t.Parallel()
	production, file := floetest.StartNode(t, "n1"), filepath.Join(t.TempDir(), "backup")
	production.Must("create", "A")
	production.Must("backup", file)
	production.Stop()
	expect := func(o floetest.Output, standby bool) {
		t.Helper()
		if o.Exit != 0 || strings.Contains(o.Stdout, "is in standby") != standby {
			t.Fatalf("%v, want standby: %v", o, standby)
		}
	}
	production.Dir = filepath.Join(t.TempDir(), "new") // the same address, with a new cluster id
	production.Start()
	production.WaitReady()
	expect(production.Floe("restore", file), false)

	expect(floetest.Floe(t, "restore", file, "--data", t.TempDir()), true)
	spare := floetest.StartNode(t, "spare")
	expect(spare.Floe("restore", file), true)
	spare.Must("backup", file)
	spare.Stop()
	expect(floetest.Floe(t, "restore", file, "--data", t.TempDir()), true)
}
