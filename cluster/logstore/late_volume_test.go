package logstore

import (
	"path/filepath"
	"testing"

	"floe/cluster/datadir"
	"floe/scripts/floetest/latevolume"
)

func TestWritesLeaveALateVolumeUntouched(t *testing.T) {
	for name, write := range map[string]func(dir string, snaps *Snapshots) error{
		"identity": func(dir string, _ *Snapshots) error {
			return WriteIdentity(dir, Identity{NodeID: "n1", Incarnation: "0", State: New})
		},
		"witness":    func(dir string, _ *Snapshots) error { return WriteWitness(dir, Witness{}) },
		"wipe":       func(dir string, _ *Snapshots) error { return Wipe(dir) },
		"compaction": func(dir string, _ *Snapshots) error { return compact(filepath.Join(dir, datadir.Log)) },
		"lock": func(dir string, _ *Snapshots) error {
			_, err := Lock(dir)
			return err
		},
		"reopening": func(dir string, _ *Snapshots) error {
			_, err := Open(dir, Config{})
			return err
		},
		"new snapshot": func(_ string, snaps *Snapshots) error {
			_, err := snaps.Create(1, 9, 3, conf, 1, nil)
			return err
		},
		"old snapshot": func(_ string, snaps *Snapshots) error { return snaps.DropOlder() },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			store := open(t, dir, Config{})
			mustStore(t, store, entries(1, 3))
			store.Close()
			snaps := openSnapshots(t, dir)
			take(t, snaps, 1, "first")
			take(t, snaps, 2, "second")

			latevolume.Mount(t, dir)
			if err := write(dir, snaps); err == nil {
				t.Error("the write has succeeded")
			}
		})
	}
}

func TestSnapshotInProgressLeavesALateVolumeUntouched(t *testing.T) {
	dir := t.TempDir()
	sink, err := openSnapshots(t, dir).Create(1, 9, 3, conf, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	latevolume.Mount(t, dir)
	if err := sink.Close(); err == nil {
		t.Error("Close has succeeded")
	}
}
