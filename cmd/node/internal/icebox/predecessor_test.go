package icebox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/icebox/iceimport"
	"floe/fsm"
	"floe/scripts/floetest/needs"
	iceconfig "floe/transport/ice/config"
)

// migrated returns a stopped service that has imported the topic a, and then created b and a token.
// These tests do not run in parallel: a process that one of them forks briefly holds the directory locks of the others.
func migrated(t *testing.T) *Launch {
	l := launchOnLoopback(t)
	store(t, l, "a")
	change(t, l, fsm.CreateTopic{Name: "b"},
		fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("secret")}})
	return l
}

func change(t *testing.T, l *Launch, ops ...fsm.Op) {
	t.Helper()
	must(t, serve(t, l, func(in *instance) {
		for _, op := range ops {
			_, err := in.parts.Propose(t.Context(), op, "test")
			must(t, err)
		}
	}))
}

// useData gives the service another data directory, and returns the former one.
func useData(t *testing.T, l *Launch, dir string) string {
	former := l.Config.DataDir
	l.Config.DataDir = dir
	must(t, l.Flags.Set("data", dir))
	return former
}

func wantTopics(t *testing.T, l *Launch, want string) (state *fsm.View) {
	t.Helper()
	must(t, l.CheckData(t.Context()))
	must(t, serve(t, l, func(in *instance) { state = in.parts.Cluster.View() }))
	got := ""
	for topic := range state.Graph.All() {
		got += topic.Name
	}
	if got != want {
		t.Fatalf("got the topics %q, want %q", got, want)
	}
	return state
}

// wantRefusal checks that the check and the start give the same verdict.
func wantRefusal(t *testing.T, l *Launch, text string) {
	t.Helper()
	mustFail(t, l.CheckData(t.Context()), text)
	mustFail(t, serve(t, l, func(*instance) {}), text)
}

func forgetSuccessor(t *testing.T, l *Launch) {
	must(t, os.Remove(filepath.Join(l.service.Database, iceimport.SuccessorFile)))
}

func restoreInto(t *testing.T, dir string, backup *fsm.View) {
	r, err := cluster.OpenRestore(dir)
	must(t, err)
	state, err := backup.Restored(r.Replaced, fsm.CommitRestore{})
	must(t, err)
	_, err = r.Install(state, time.Now())
	must(t, errors.Join(err, r.Close()))
}

func TestStateFollowsTheDataDirectoryThereAndBack(t *testing.T) {
	l := migrated(t)
	forgetSuccessor(t, l) // as after v0.5.0
	first := useData(t, l, t.TempDir())
	change(t, l, fsm.CreateTopic{Name: "c"})
	useData(t, l, first)
	if state := wantTopics(t, l, "abc"); len(state.Tokens) != 1 {
		t.Errorf("got the tokens %v", state.Tokens)
	}
	if kept, _ := filepath.Glob(filepath.Join(first, "superseded-*", "raft.db")); len(kept) != 1 {
		t.Errorf("the superseded logs are %q", kept)
	}
}

func TestStateDoesNotMoveWhileThatWouldLoseSomething(t *testing.T) {
	l := migrated(t)
	moved := launchOnLoopback(t)
	moved.service.Database = l.service.Database
	must(t, serve(t, l, func(*instance) { wantRefusal(t, moved, "is running") }))

	spool := filepath.Join(l.Config.DataDir, "spool")
	must(t, errors.Join(os.MkdirAll(spool, 0o700), os.WriteFile(filepath.Join(spool, "manifest"), nil, 0o600)))
	wantRefusal(t, moved, "queued in "+spool)
	must(t, os.Rename(spool, spool+".old"))

	moved.Config.IceInstance = "Other"
	wantRefusal(t, moved, "set it back")
	moved.Config.IceInstance = "I"

	store(t, l, "z")
	wantRefusal(t, moved, "choose a side")
	must(t, os.Truncate(filepath.Join(l.Config.DataDir, "raft.db"), 100))
	wantRefusal(t, moved, "may hold the latest state")
}

func TestTwoStatesNeedAChoice(t *testing.T) {
	l := migrated(t)
	first, second := l.Config.DataDir, l.Config.DataDir+"-0"
	other := launchOnLoopback(t)
	store(t, other, "a")
	former := filepath.Join(t.TempDir(), "away")
	must(t, os.Rename(first, former))
	wantTopics(t, other, "a")
	must(t, os.Rename(former, first))
	must(t, os.Rename(other.Config.DataDir, second))
	wantRefusal(t, l, first+" and "+second)
	useData(t, l, t.TempDir())
	wantRefusal(t, l, first+" and "+second)
	useData(t, l, first)
	must(t, os.Remove(filepath.Join(first, "ice-database.json"))) // as in a directory of v0.4.0
	wantRefusal(t, l, first+" and "+second)
	must(t, os.Rename(second, second+".old"))
	wantTopics(t, l, "ab")
}

func TestCopiedDirectoryOutdatesItsOriginal(t *testing.T) {
	l := migrated(t)
	copied := t.TempDir()
	must(t, os.CopyFS(copied, os.DirFS(l.Config.DataDir)))
	original := useData(t, l, copied)
	change(t, l, fsm.CreateTopic{Name: "c"})
	useData(t, l, original)
	wantRefusal(t, l, original+" and "+copied)
}

func TestSupersededDatabaseIsImportedOnlyOnRequest(t *testing.T) {
	l := migrated(t)
	identity, err := logstore.ReadIdentity(l.Config.DataDir)
	must(t, err)
	identity.State = logstore.Left
	must(t, logstore.WriteIdentity(l.Config.DataDir, identity))
	former := useData(t, l, t.TempDir())
	wantRefusal(t, l, "rename "+former)
	must(t, os.RemoveAll(former))
	wantRefusal(t, l, iceimport.SuccessorFile)
	forgetSuccessor(t, l)
	wantTopics(t, l, "a")
}

func TestDatabaseIsNotImportedBesideAnUnmarkedSuccessor(t *testing.T) {
	l := launchOnLoopback(t)
	store(t, l, "a")
	volume := t.TempDir()
	useData(t, l, filepath.Join(volume, "old"))
	change(t, l, fsm.CreateTopic{Name: "b"})
	forgetSuccessor(t, l) // as after v0.5.0
	former := useData(t, l, filepath.Join(volume, "new"))
	wantRefusal(t, l, "older than the state in "+former)
	must(t, os.Rename(former, l.Config.DataDir))
	wantTopics(t, l, "ab")
}

func TestRestoredBackupTakesThePlaceOfTheImport(t *testing.T) {
	l := migrated(t)
	dir := l.Config.DataDir
	backup, err := cluster.ReadState(dir)
	must(t, err)
	restoreInto(t, dir+"-0", backup)
	wantRefusal(t, l, dir+"-0 holds a restored backup")
	useData(t, l, dir+"-0")
	wantRefusal(t, l, dir+"-0 and "+dir)
	must(t, os.RemoveAll(dir))
	l.Config.IceInstance = "Other"
	wantRefusal(t, l, "set it back")
	l.Config.IceInstance = "I"
	wantTopics(t, l, "ab")

	store(t, l, "z")
	restoreInto(t, dir+"-0", backup)
	wantTopics(t, l, "ab")
	wantTopics(t, l, "ab")
}

func TestRootRestoresALostDirectoryForTheServicesUser(t *testing.T) {
	needs.Root(t, "changing the owners of files")
	const user = 54321
	l := migrated(t)
	dir := l.Config.DataDir
	backup, err := cluster.ReadState(dir)
	must(t, err)
	must(t, os.RemoveAll(dir))
	must(t, os.Chown(filepath.Join(l.service.Database, iceimport.SuccessorFile), user, user))
	must(t, CreateForService(dir))
	restoreInto(t, dir, backup)
	must(t, filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != user {
			t.Errorf("%s does not belong to the service's user", path)
		}
		return err
	}))
}

func TestReplicasChooseTheLatestStateOrRefuse(t *testing.T) {
	state := func(node, cluster string, index uint64) databaseReport {
		return databaseReport{Predecessors: []predecessor{{Node: node, Dir: "db", Cluster: cluster, Index: index, Database: "old"}}}
	}
	database := func(digest, superseded string) databaseReport {
		return databaseReport{Summary: iceimport.Summary{Name: "n0", Digest: digest, Topics: 1}, Superseded: superseded}
	}
	from, err := chooseOrigin([]databaseReport{database("old", ""), state("n1", "c", 5), state("n2", "c", 9), state("n3", "c", 9), {}})
	if err != nil || from.predecessor.Node != "n2" {
		t.Errorf("got %v, %v", from.predecessor, err)
	}
	for want, reports := range map[string][]databaseReport{
		"db on n1 and db on n2":       {state("n1", "c", 5), state("n2", "d", 9)},
		"db on n1 and data.mdb on n0": {database("new", ""), state("n1", "c", 5)},
		"node n0: superseded":         {database("old", ""), database("old", "superseded")},
	} {
		_, err := chooseOrigin(reports)
		mustFail(t, err, want)
	}
}

func TestServerDoesNotInheritWhileOtherReplicasServe(t *testing.T) {
	l := launchOnLoopback(t)
	var state *fsm.View
	must(t, serve(t, l, func(in *instance) {
		var err error
		state, err = in.parts.Cluster.Read(t.Context())
		must(t, err)
		state = &fsm.View{ClusterID: state.ClusterID, Members: []fsm.Member{
			{ID: "other", Addresses: map[string][]string{"peer": {in.parts.Port.Advertised()}}}}}
		mustFail(t, checkOthersStopped(t.Context(), state, "own"), "stop all replicas")
	}))
	must(t, checkOthersStopped(t.Context(), state, "other"))
}

func TestRetireMovesEverythingButTheDatabaseAndOtherStates(t *testing.T) {
	dir := t.TempDir()
	moves := []string{"identity.json", "raft.db", "spool/failed/a", "ice-replica", "backup-before-restore-1/raft.db", "notes.txt"}
	stays := []string{"lock", "lost+found/a", "data.mdb", iceimport.SuccessorFile, "superseded-1/a", "floe-2/identity.json"}
	for _, name := range append(moves, stays...) {
		path := filepath.Join(dir, name)
		must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)))
	}
	lock, err := logstore.Lock(dir)
	must(t, err)
	if err := retire(dir); !errors.As(err, new(*logstore.LockedError)) {
		t.Errorf("retiring a directory in use gives %v", err)
	}
	must(t, lock.Release())
	must(t, retire(dir))
	must(t, retire(dir)) // as another replica does
	kept, _ := filepath.Glob(filepath.Join(dir, "superseded-*T*Z-[0-9]*"))
	if len(kept) != 1 {
		t.Fatalf("the files are in %q", kept)
	}
	for _, name := range moves {
		if exists(dir, name) || !exists(kept[0], name) {
			t.Errorf("%s has not moved", name)
		}
	}
	for _, name := range stays {
		if !exists(dir, name) || exists(kept[0], name) {
			t.Errorf("%s has moved", name)
		}
	}
}

func TestRestoredNeighbourIsAcceptedOnlyByARestoredReplica(t *testing.T) {
	restored, neighbour := t.TempDir(), t.TempDir()
	for _, dir := range []string{restored, neighbour} {
		must(t, os.WriteFile(filepath.Join(dir, "restored"), nil, 0o600))
	}
	for _, own := range []string{restored, t.TempDir()} {
		for _, replica := range []*iceconfig.Replica{nil, {}} {
			var l Launch
			l.Config.DataDir, l.service.Replica = own, replica
			_, err := l.readPredecessor(t.Context(), neighbour)
			if (err == nil) != (own == restored && replica != nil) {
				t.Errorf("restored %t, replica %t: got %v", own == restored, replica != nil, err)
			}
		}
	}
}

func TestPredecessorIsRetiredOnlyWhenStoppedDrainedAndInherited(t *testing.T) {
	l, moved := launchWithoutDatabase(t), launchWithoutDatabase(t)
	moved.service.Database = l.service.Database
	change(t, l, fsm.CreateTopic{Name: "a"})
	must(t, serve(t, l, func(*instance) { wantRefusal(t, moved, "is running") }))

	spool := filepath.Join(l.Config.DataDir, "spool")
	must(t, errors.Join(os.MkdirAll(spool, 0o700), os.WriteFile(filepath.Join(spool, "manifest"), nil, 0o600)))
	wantRefusal(t, moved, "queued in "+spool)
	must(t, os.RemoveAll(spool))

	must(t, serve(t, moved, func(in *instance) {
		later, unrelated := in.importer.predecessors[0], in.importer.predecessors[0]
		later.Index++
		unrelated.Cluster = "other"
		for _, p := range []predecessor{later, unrelated} {
			i := importer{Parts: in.parts, launch: moved, predecessors: []predecessor{p}}
			mustFail(t, i.retirePredecessors(t.Context()), "cannot tell which is newer")
			mustFail(t, i.explainRefusal(fmt.Errorf("join: %w", &cluster.DuplicateID{})), p.Dir)
		}
	}))
	if hasState(l.Config.DataDir) {
		t.Error("the predecessor still has its state")
	}
}

func TestDirectoryOfTheSameClusterBlocksTheStartOnlyIfItIsALaterCopyOfTheNode(t *testing.T) {
	var l Launch
	l.Config.DataDir = t.TempDir()
	own := logstore.Identity{ClusterID: "c", NodeID: "n1", Incarnation: "1", State: logstore.Member, CommitIndex: 5}
	must(t, logstore.WriteIdentity(l.Config.DataDir, own))
	for _, test := range []struct {
		node   string
		state  logstore.Phase
		commit uint64
		blocks bool
	}{
		{"n1", logstore.Member, 6, true},
		{"n1", logstore.Member, 5, false},
		{"n2", logstore.Member, 6, false},
		{"n1", logstore.Left, 6, false},
	} {
		dir, other := t.TempDir(), own
		other.NodeID, other.State, other.CommitIndex = test.node, test.state, test.commit
		must(t, logstore.WriteIdentity(dir, other))
		if p, err := l.readPredecessor(t.Context(), dir); p != nil || (err != nil) != test.blocks {
			t.Errorf("%+v: got %v, %v", test, p, err)
		}
	}
}

func TestPredecessorIsFoundUnderADefaultNameAndNeverReplacesAnotherState(t *testing.T) {
	l, other := launchWithoutDatabase(t), launchWithoutDatabase(t)
	change(t, other, fsm.CreateTopic{Name: "a"})
	dir := filepath.Join(l.service.Database, "floe-7")
	p, err := l.readPredecessor(t.Context(), other.Config.DataDir)
	if err != nil || p == nil || p.Index != p.state.Index {
		t.Fatalf("got %v, %v; want a predecessor with the index of its state", p, err)
	}
	change(t, l, fsm.CreateTopic{Name: "b"})
	must(t, os.Rename(other.Config.DataDir, dir))
	dirs, err := l.otherDataDirs()
	if err != nil || !slices.Equal(dirs, []string{dir}) {
		t.Errorf("got the directories %q, %v; want only %s", dirs, err, dir)
	}
	wantRefusal(t, l, "cannot tell which is newer")
}
