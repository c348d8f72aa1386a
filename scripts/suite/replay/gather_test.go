package replay_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/suite/replay"
)

// open opens a log store and keeps it open, as a running node does.
func open(t *testing.T) (*logstore.Store, string) {
	t.Helper()
	dir := t.TempDir()
	store, err := logstore.Open(dir, logstore.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store, dir
}

// create returns an entry that creates a topic named after its index.
func create(t *testing.T, index uint64, prefix string) *raft.Log {
	t.Helper()
	data, err := fsm.Command{Op: fsm.CreateTopic{Name: fmt.Sprint(prefix, index)}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Term: 1, Data: data}
}

func appendTo(t *testing.T, store *logstore.Store, first, last uint64) {
	t.Helper()
	for i := first; i <= last; i++ {
		if err := store.StoreLog(create(t, i, "t")); err != nil {
			t.Fatal(err)
		}
	}
}

// gather adds the log of a running node to g.
func gather(t *testing.T, g *replay.Gather, node, dir string, applied uint64) {
	t.Helper()
	l, err := replay.ReadRunning(replay.Place{Node: node, Dir: dir, Applied: applied}, filepath.Join(t.TempDir(), "copy"))
	if err != nil {
		t.Fatal(err)
	}
	g.Add(l)
}

// Entries compacted during a run are restored from the gathered copies, and were compared between nodes.
func TestReadRestoresCompactedEntriesFromGather(t *testing.T) {
	g := &replay.Gather{}
	one, first := open(t)
	two, second := open(t)
	appendTo(t, one, 1, 6)
	appendTo(t, two, 1, 4)
	gather(t, g, "n1", first, 4) // 5 and 6 are not known to be committed
	gather(t, g, "n2", second, 4)
	gather(t, g, "n2", second, 4) // a second copy from the same node is not counted
	other := []*raft.Log{create(t, 5, "other"), create(t, 6, "other")}
	if err := errors.Join(one.DeleteRange(5, 6), one.StoreLogs(other), one.DeleteRange(1, 3), one.Close()); err != nil {
		t.Fatal(err)
	}
	log, err := replay.Read([]replay.Place{{Node: "n1", Dir: first, Applied: 6}}, g)
	if err != nil {
		t.Fatal(err)
	}
	if log.Base != nil || len(log.Entries) != 6 || log.Entries[0].Index != 1 || log.Gathered != 3 || log.Compared != 4 || log.Differ != nil {
		t.Errorf("base %v, %d entries, %d gathered, %d compared, differ %v; want no base, 6, 3, 4, none", log.Base, len(log.Entries), log.Gathered, log.Compared, log.Differ)
	}
	if want := "log of n1 from its beginning to index 6, 3 entries gathered during the run"; log.String() != want {
		t.Errorf("String() = %q, want %q", log, want)
	}
}

// A gap cuts off the gathered entries, so Read needs a snapshot, and this directory has none.
func TestReadFailsOnGapWithoutSnapshot(t *testing.T) {
	g := &replay.Gather{}
	store, dir := open(t)
	appendTo(t, store, 1, 2)
	gather(t, g, "n1", dir, 2)
	appendTo(t, store, 3, 6)
	if err := errors.Join(store.DeleteRange(1, 4), store.Close()); err != nil {
		t.Fatal(err)
	}
	if log, err := replay.Read([]replay.Place{{Node: "n1", Dir: dir, Applied: 6}}, g); err == nil {
		t.Errorf("Read = %+v, want an error because entries 3 and 4 are missing", log)
	}
}

func TestGatherDetectsMismatchInCompactedEntries(t *testing.T) {
	g := &replay.Gather{}
	one, first := open(t)
	two, second := open(t)
	appendTo(t, one, 1, 2)
	appendTo(t, two, 1, 1)
	if err := two.StoreLog(create(t, 2, "other")); err != nil {
		t.Fatal(err)
	}
	gather(t, g, "n1", first, 2)
	gather(t, g, "n2", second, 2)
	appendTo(t, one, 3, 3)
	if err := errors.Join(one.DeleteRange(1, 2), one.Close()); err != nil {
		t.Fatal(err)
	}
	log, err := replay.Read([]replay.Place{{Node: "n1", Dir: first, Applied: 3}}, g)
	if err != nil {
		t.Fatal(err)
	}
	if len(log.Differ) != 1 || !strings.HasPrefix(log.Differ[0], "index 2: the entry on n2") {
		t.Errorf("Differ = %v, want one mismatch at index 2", log.Differ)
	}
}

// A copy taken while the node writes is either consistent or rejected with ErrBusy.
func TestReadRunningCopiesConsistentlyDuringWrites(t *testing.T) {
	store, dir := open(t)
	appendTo(t, store, 1, 50)
	stop, ended := make(chan struct{}), make(chan error)
	go func() {
		for i := uint64(51); ; i++ {
			select {
			case <-stop:
				ended <- nil
				return
			default:
			}
			err := store.StoreLog(&raft.Log{Index: i, Term: 1, Data: make([]byte, 3000)})
			if err == nil && i%40 == 0 {
				err = store.DeleteRange(1, i-30)
			}
			if err != nil {
				ended <- err
				return
			}
		}
	}()
	place, scratch := replay.Place{Node: "n1", Dir: dir, Applied: 1 << 40}, filepath.Join(t.TempDir(), "copy")
	readCopy := func() error {
		l, err := replay.ReadRunning(place, scratch)
		if err != nil {
			return err
		}
		for i, e := range l.Entries {
			if e.Index != l.Entries[0].Index+uint64(i) {
				t.Fatalf("entry %d has index %d, want contiguous indexes", i, e.Index)
			}
		}
		return nil
	}
	for range 12 { // the number of consistent copies depends on the disk's speed
		if err := readCopy(); err != nil && !errors.Is(err, replay.ErrBusy) {
			t.Fatal(err)
		}
	}
	close(stop)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if err := readCopy(); err != nil {
		t.Errorf("ReadRunning after the writer stopped: %v", err)
	}
}
