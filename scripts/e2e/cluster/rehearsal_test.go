package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/backup"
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

func TestBackupNamesThePeerAddressOfTheNodeThatServedIt(t *testing.T) {
	t.Parallel()
	c, file := floetest.StartCluster(t, 1), filepath.Join(t.TempDir(), "backup")
	nonVoter := c.Add("edge", "--non-voter")
	nonVoter.WaitReady()
	nonVoter.Must("backup", file)
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	header, _, err := backup.Content(data)
	if err != nil {
		t.Fatal(err)
	}
	if got := header.Addresses(); !slices.Contains(got, nonVoter.Peer()) {
		t.Errorf("peer addresses = %q, want them to include %s", got, nonVoter.Peer())
	}
}
