package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/storage"
	"floe/cluster/logstore"
	"floe/fsm"
)

var member = logstore.Identity{ClusterID: "c", NodeID: "n1", Incarnation: "1", State: logstore.Member}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// poisonedDir returns a data directory whose log has a corrupt entry and then a topic, neither known to be committed.
func poisonedDir(t *testing.T) string {
	dir := t.TempDir()
	d, err := storage.Open(dir, hclog.NewNullLogger(), logstore.Config{})
	check(t, err)
	first, err := fsm.Command{Op: fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion}}.Encode()
	check(t, err)
	topic, err := fsm.Command{Op: fsm.CreateTopic{Name: "a"}}.Encode()
	logs := []*raft.Log{{Index: 1, Term: 1, Data: []byte("corrupt")}, {Index: 2, Term: 1, Data: first}, {Index: 3, Term: 3, Data: topic}}
	check(t, err, d.Store.StoreLogs(logs), d.Store.Close(), logstore.WriteIdentity(dir, member))
	return dir
}

func TestSkipThenRecover(t *testing.T) {
	for phase, topics := range map[logstore.Phase]int{logstore.Member: 1, logstore.Joining: 0} {
		dir, log := poisonedDir(t), hclog.NewNullLogger()
		if _, err := Read(dir, member, log); !errors.As(err, new(*fsm.Halt)) {
			t.Fatalf("Read before Skip = %v, want a halt", err)
		}
		_, err := Skip(dir, "n1", 1)
		check(t, err)
		data, err := Read(dir, member, log)
		check(t, err)
		if data.Last != 3 || data.Term != 3 || data.Committed != 0 || data.State.View().Graph.Len() != 1 {
			t.Errorf("Read returned unexpected data: %+v", data)
		}
		next := logstore.Identity{ClusterID: "c#1-x", NodeID: "n1", Incarnation: "2", State: phase}
		saved, err := data.Recover(Plan{Dir: dir, Next: next, Members: []fsm.Member{{ID: "n1", Incarnation: 2}}}, time.Now())
		check(t, err, Check(dir))
		_, err = Read(saved, member, log)
		check(t, err)

		d, err := storage.Open(dir, log, logstore.Config{})
		check(t, err)
		state := fsm.New(fsm.Config{})
		id, err := logstore.ReadIdentity(dir)
		check(t, err, d.Load(state, 0), d.Store.Close())
		if got := state.View().Graph.Len(); got != topics || id.ClusterID != next.ClusterID {
			t.Errorf("%s: %d topics, identity %+v", phase, got, id)
		}
	}
}

func TestInterruptedRecoveryBlocksTheStart(t *testing.T) {
	dir := poisonedDir(t)
	check(t, Check(dir), os.Mkdir(filepath.Join(dir, pendingDir), 0o700))
	if Check(dir) == nil {
		t.Error("Check = nil after an interrupted recovery, want an error")
	}
}

func TestStartCompletesARecoveryOnlyInItsFinalStep(t *testing.T) {
	for _, test := range []struct {
		phase                logstore.Phase
		installed, completes bool
	}{
		{phase: logstore.Member},
		{phase: logstore.Member, installed: true, completes: true},
		{phase: logstore.Joining, completes: true},
	} {
		dir := poisonedDir(t)
		pending := filepath.Join(dir, pendingDir)
		next := logstore.Identity{ClusterID: "c#1-x", NodeID: "n1", Incarnation: "2", State: test.phase}
		check(t, os.Mkdir(pending, 0o700), logstore.WriteIdentity(pending, next))
		if test.installed {
			check(t, logstore.WriteIdentity(dir, next))
		}
		err := Check(dir)
		hasLog := exists(filepath.Join(dir, "raft.db"))
		if (err == nil) != test.completes || exists(pending) == test.completes || hasLog != (test.phase == logstore.Member) {
			t.Errorf("%+v: Check = %v, and leaves %q", test, err, tree(t, dir))
		}
	}
}

func TestRepeatedSkipKeepsTheOriginalEntry(t *testing.T) {
	dir := poisonedDir(t)
	copied, err := Skip(dir, "n1", 1)
	check(t, err)
	again, err := Skip(dir, "n1", 1)
	check(t, err)
	if data, _ := os.ReadFile(copied); string(data) != "corrupt" || again != "" {
		t.Errorf("the copy holds %q, and the second Skip returns %q", data, again)
	}
}

// readableData returns the data of a poisonedDir whose corrupt entry was skipped.
func readableData(t *testing.T) *Data {
	dir := poisonedDir(t)
	_, err := Skip(dir, "n1", 1)
	check(t, err)
	data, err := Read(dir, member, hclog.NewNullLogger())
	check(t, err)
	return data
}

func TestRecoveryLeavesOneSnapshotInWhichOnlyThisNodeVotes(t *testing.T) {
	data := readableData(t)
	next := logstore.Identity{ClusterID: "c#1-x", NodeID: "n1", Incarnation: "2", State: logstore.Member}
	for range 2 { // the second recovery finds a snapshot and no log
		saved, err := data.Recover(Plan{Dir: data.dir, Next: next, Members: []fsm.Member{{ID: "n1", Incarnation: 2}, {ID: "n2"}}}, noon)
		check(t, err)
		old, err := Read(saved, data.identity, data.log)
		check(t, err)
		data, err = Read(data.dir, next, data.log)
		check(t, err)
		if old.Last != 3 || data.Last != 3 || data.Term != 3 || data.Committed != 3 {
			t.Fatalf("the copy holds %+v, and the directory %+v", old, data)
		}
	}
	d, err := storage.Open(data.dir, data.log, logstore.Config{})
	check(t, err)
	snapshots, err := d.Snaps.List()
	check(t, err)
	last, err := d.Store.LastIndex()
	check(t, err, d.Store.Close())
	if len(snapshots) != 1 || last != 0 {
		t.Fatalf("got %d snapshots and a log up to %d, want one snapshot and no log", len(snapshots), last)
	}
	want := []raft.Server{{Suffrage: raft.Voter, ID: "n1", Address: "n1"}, {Suffrage: raft.Nonvoter, ID: "n2", Address: "n2"}}
	if got := snapshots[0].Configuration.Servers; !slices.Equal(got, want) {
		t.Errorf("servers = %v, want %v", got, want)
	}
}

func TestReadAcceptsTheLogOfAnotherIdentityOnlyIfThatIsPending(t *testing.T) {
	data := readableData(t)
	next := logstore.Identity{ClusterID: "c#1-x", NodeID: "n1", Incarnation: "2", State: logstore.Member}
	pending := filepath.Join(data.dir, pendingDir)
	check(t, data.rewrite(Plan{Dir: data.dir, Next: next, Members: []fsm.Member{{ID: "n1", Incarnation: 2}}}), os.Mkdir(pending, 0o700))
	for _, id := range []logstore.Identity{member, next} {
		if _, err := Read(data.dir, member, data.log); !errors.As(err, new(*logstore.ForeignDataError)) {
			t.Errorf("Read before %s is pending = %v, want a refusal", id.ClusterID, err)
		}
		check(t, logstore.WriteIdentity(pending, id))
	}
	_, err := Read(data.dir, member, data.log)
	check(t, err)
}

func TestReadIgnoresALogThatASnapshotHasSuperseded(t *testing.T) {
	data := readableData(t)
	d, err := storage.Open(data.dir, data.log, logstore.Config{})
	check(t, err)
	data.Last, data.Term = 2, 4 // the log has this index in term 1
	check(t, data.snapshot(d.Snaps, []fsm.Member{{ID: "n1", Incarnation: 1}}), d.Store.Close())
	data, err = Read(data.dir, member, data.log)
	check(t, err)
	if data.Last != 2 || data.Term != 4 {
		t.Errorf("the last entry is %d in term %d, want 2 in term 4", data.Last, data.Term)
	}
}
