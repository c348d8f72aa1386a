package recovery

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster/logstore"
	"floe/fsm"
)

// The entries of a data directory, grouped by what happens to them.
const (
	raftEntries    = " raft.db snapshots "
	spoolEntries   = " spool durable-spool "
	clusterEntries = " identity.json witness.json gossip-keys.json handover.json links.json pending-apps losses.json " +
		"token-request.json missed-withdrawal displaced recovering restored "
	nodeEntries = " revoked-certificate spool-dirs separate-adapters ice-replica ice-any-host ice-compared ice-hosts.json " +
		"ice-database.json http-address.json skipped-7 superseded-1 superseded-by-floe.json data.mdb notes.txt spool.old "
	fixedEntries = " lock lost+found backup-before-recover-1 "
	allEntries   = raftEntries + spoolEntries + clusterEntries + nodeEntries + fixedEntries
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// fullDir returns a member's directory with a file for each of allEntries.
func fullDir(t *testing.T) string {
	dir := t.TempDir()
	for name := range strings.FieldsSeq(allEntries) {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600))
	}
	check(t, os.Remove(filepath.Join(dir, "snapshots")), os.Mkdir(filepath.Join(dir, "snapshots"), 0o700))
	check(t, logstore.WriteIdentity(dir, member))
	return dir
}

func wantEntries(t *testing.T, dir, names string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	check(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if want := slices.Sorted(strings.FieldsSeq(names)); !slices.Equal(got, want) {
		t.Errorf("%s has\n%q, want\n%q", dir, got, want)
	}
}

func wantNewNode(t *testing.T, dir string) {
	t.Helper()
	id, err := logstore.ReadIdentity(dir)
	if err != nil || id.NodeID != member.NodeID || id.ClusterID != "" || id.Incarnation != "0" || id.State != logstore.New {
		t.Errorf("the identity is %+v, %v; want a new node with the same id", id, err)
	}
}

func TestRestoreSetsAsideExactlyTheEntriesOfTheCluster(t *testing.T) {
	dir := fullDir(t)
	saved, err := Restore(dir, StateFiles(dir), fsm.New(fsm.Config{}).View(), noon)
	check(t, err)
	wantEntries(t, saved, raftEntries+spoolEntries+clusterEntries)
	wantEntries(t, dir, nodeEntries+fixedEntries+"identity.json restored backup-before-restore-20260102T120000Z")
	wantNewNode(t, dir)

	again, err := Restore(dir, StateFiles(dir), fsm.New(fsm.Config{}).View(), noon)
	check(t, err)
	if again != saved+"-2" {
		t.Errorf("a second restore in the same second uses %s", again)
	}
}

func TestUndoneRestoreBlocksTheStartOnlyIfAnEarlierOneWasInterrupted(t *testing.T) {
	for _, repeated := range []bool{false, true} {
		dir := poisonedDir(t)
		old := StateFiles(dir)
		r := restoration{dir: dir, old: append(old, "missing"), aside: filepath.Join(dir, "aside"), repeated: repeated}
		check(t, r.prepare(fsm.New(fsm.Config{}).View()))
		if r.swap() == nil {
			t.Fatal("moved a missing file")
		}
		if _, err := ReadRestored(dir); err == nil {
			t.Error("the node can start in the middle of a restore")
		}
		check(t, r.undo())
		if !slices.Equal(StateFiles(dir), old) || exists(r.aside) {
			t.Errorf("files after the undo: %q", tree(t, dir))
		}
		if _, err := ReadRestored(dir); (err != nil) != repeated {
			t.Errorf("repeated %t: ReadRestored = %v", repeated, err)
		}
	}
}

func TestResetCopiesTheStateWithoutTheSpoolAndDeletesOnlyRaftData(t *testing.T) {
	dir := fullDir(t)
	saved, err := Reset(dir, noon)
	check(t, err)
	wantEntries(t, saved, raftEntries+clusterEntries+nodeEntries)
	wantEntries(t, dir, spoolEntries+clusterEntries+nodeEntries+fixedEntries+"backup-before-join-20260102T120000Z")
	wantNewNode(t, dir)
}

func TestCopyFollowsOnlyTheLinksToRaftData(t *testing.T) {
	dir, disk := t.TempDir(), fullDir(t)
	check(t, logstore.WriteIdentity(dir, member), os.Mkdir(filepath.Join(disk, "snapshots", "lost+found"), 0o700))
	for name := range strings.FieldsSeq(raftEntries + "notes.txt") {
		check(t, os.Symlink(filepath.Join(disk, name), filepath.Join(dir, name)))
	}
	saved, err := Reset(dir, noon)
	check(t, err)
	wantEntries(t, saved, raftEntries+"identity.json")
	wantEntries(t, filepath.Join(saved, "snapshots"), "")
}

func TestResetChangesNothingIfTheCopyFails(t *testing.T) {
	dir := fullDir(t)
	log := filepath.Join(dir, "raft.db")
	check(t, os.Remove(log), os.Symlink("missing", log))
	if _, err := Reset(dir, noon); err == nil {
		t.Error("Reset = nil without a copy of the log")
	}
	wantEntries(t, dir, allEntries)
}

func TestCopyIncludesSubdirectories(t *testing.T) {
	dir := fullDir(t)
	check(t, os.MkdirAll(filepath.Join(dir, "snapshots", "1", "deeper"), 0o700))
	saved, err := Reset(dir, noon)
	check(t, err)
	wantEntries(t, filepath.Join(saved, "snapshots", "1"), "deeper")
}

func TestRestoreThatCannotWriteMovesNothingAndKeepsTheStartBlocked(t *testing.T) {
	dir := fullDir(t)
	for _, name := range []string{restoringFile, stagingDir} { // a file is in the way of the staging directory
		check(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	saved, err := Restore(dir, StateFiles(dir), fsm.New(fsm.Config{}).View(), noon)
	if err == nil || saved != "" {
		t.Errorf("Restore = %q, %v; want only an error", saved, err)
	}
	wantEntries(t, dir, allEntries+restoringFile)
}
