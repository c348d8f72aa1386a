package latest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/transport/ice/proto"
)

// startSaving returns the store of a cluster's only voter, which has loaded the files of a disk. Its wall clock stands still.
func startSaving(t testing.TB, view func() *fsm.View, d *memoryDisk) *testStore {
	t.Helper()
	f, err := d.read()
	if err != nil {
		t.Fatal(err)
	}

	alone := func() *fsm.View {
		v := *view()
		v.Servers = []fsm.Server{{ID: "n1", Voter: true}}
		return &v
	}
	s := newTestStore(t, alone, new(time.Duration), 100)
	s.resume("n1", f)
	s.load(false)
	return s
}

func (s *testStore) saveTo(d *memoryDisk) {
	s.t.Helper()
	if err := s.save(d, false); err != nil {
		s.t.Fatal(err)
	}
}

func TestFilesStayWithinAMultipleOfTheValuesAndAreCompleteAfterEachWrite(t *testing.T) {
	const keys, size = 40, 100_000
	c, d, random := newCluster(t, "c", "a"), new(memoryDisk), rand.New(rand.NewPCG(1, 0))
	s, padding := startSaving(t, c.View, d), strings.Repeat("x", size)
	for key := range keys {
		s.put("a", fmt.Sprintf("%d.go=%s", key, padding))
	}
	s.saveTo(d)

	for round := range 30 {
		for range 5 {
			s.put("a", fmt.Sprintf("%d.go=%d%s", random.IntN(keys), round, padding))
		}
		before := len(d.files[s.journal.file])
		s.saveTo(d)
		if written := len(d.files[s.journal.file]) - before; written > 6*size+copyBytes+size {
			t.Fatalf("round %d has written %d bytes", round, written)
		}
		if got := d.size(); got > 4*keys*size {
			t.Fatalf("after round %d, the files have %d bytes", round, got)
		}

		if round%10 == 1 || s.journal.hasFormer {
			ids := func(s *testStore) (all []stamp) {
				for _, v := range s.Values(s.id("a")) {
					all = append(all, v.stamp)
				}
				return all
			}
			if !slices.Equal(ids(startSaving(t, c.View, d)), ids(s)) {
				t.Fatalf("after round %d, the files have other values", round)
			}
		}
	}
	if s.journal.file < 2 || len(d.files) > 2 {
		t.Errorf("it writes file %d, and has %d files", s.journal.file, len(d.files))
	}
}

func TestEachNewFileGetsTheValuesThatNeverChange(t *testing.T) {
	c, d := newCluster(t, "c", "a"), new(memoryDisk)
	s, padding := startSaving(t, c.View, d), strings.Repeat("x", minFileBytes/2)
	s.put("a", "quiet.go=1")
	for range 20 {
		s.put("a", "busy.go="+padding)
		s.saveTo(d)
	}

	if s.journal.file < 4 || len(d.files) > 2 {
		t.Errorf("the newest of %d files has the number %d", len(d.files), s.journal.file)
	}
	if got := startSaving(t, c.View, d).Values(s.id("a")); len(got) != 2 || textOf(got[0]) != "quiet.go=1" {
		t.Errorf("the files have %.50q", textsOf(got))
	}
}

func TestFilesOfAnotherClusterGiveNoValueToThisOne(t *testing.T) {
	d := new(memoryDisk)
	former := startSaving(t, newCluster(t, "former", "a").View, d)
	former.put("a", "k.go=former")
	former.saveTo(d)
	formerFile := d.files[1]

	c := newCluster(t, "c", "a")
	s := startSaving(t, c.View, d)
	s.wantFinding("", "")
	s.put("a", "l.go=1")
	s.saveTo(d)
	d.files[1] = formerFile // a crash has prevented its removal
	startSaving(t, c.View, d).wantValues("a", "l.go=1")
}

func TestStartCopiesItsValuesInParts(t *testing.T) {
	c, d := newCluster(t, "c", "a"), new(memoryDisk)
	s := startSaving(t, c.View, d)
	for key := range 3 {
		s.put("a", fmt.Sprintf("%d.go=%s", key, strings.Repeat("x", copyBytes)))
	}
	s.saveTo(d)

	s = startSaving(t, c.View, d)
	for write, wantFiles := range []int{2, 2, 1} {
		if !isNotified(s.journal.urgent) {
			t.Fatalf("write %d is not due", write)
		}
		s.saveTo(d)
		if len(d.files) != wantFiles {
			t.Errorf("after write %d, there are %d files, want %d", write, len(d.files), wantFiles)
		}
	}
	if isNotified(s.journal.urgent) {
		t.Error("it goes on writing")
	}
}

func TestFailedWriteDeletesAllFilesAndACrashIsStillReported(t *testing.T) {
	c, d := newCluster(t, "c", "a"), new(memoryDisk)
	s := startSaving(t, c.View, d)
	s.put("a", "k.mode=old")
	s.saveTo(d)

	d.isFull = true
	s.put("a", "k.mode=new")
	if err := s.save(d, true); !errors.Is(err, errDiskFull) {
		t.Fatalf("got %v, want %v", err, errDiskFull)
	}
	restarted := startSaving(t, c.View, d)
	restarted.wantValues("a", "")
	restarted.wantFinding(finding.EventsLost, "crash")
}

func TestClearedValuesStayClearedIfARestoreBringsTheirTopicBack(t *testing.T) {
	c, d := newCluster(t, "c", "a"), new(memoryDisk)
	before := c.View()
	s := startSaving(t, c.View, d)
	s.put("a", "k.go=1")
	s.saveTo(d)
	commit(t, c, fsm.DestroyTopic{Name: "a"})
	s.refresh()
	s.saveTo(d)

	restored := *before
	restored.Index = c.View().Index + 1
	startSaving(t, func() *fsm.View { return &restored }, d).wantValues("a", "")
}

// A node in a cut replaces a value, and restarts before the cut ends.
func TestValueOfAnEndedEraWinsOnlyAgainstWhatItsNodeHadBefore(t *testing.T) {
	c, d := newCluster(t, "c", "a"), new(memoryDisk)
	s := startSaving(t, c.View, d)
	running := newTestStore(t, c.View, s.now, 1_000_000)
	streams := connectAll(running, s)
	running.put("a", "k.mode=old", "l.mode=old")
	carry(streams...)
	s.saveTo(d)
	without(streams, s)

	s = startSaving(t, c.View, d)
	s.put("a", "k.mode=cut", "l.mode=cut")
	s.saveTo(d)
	running.put("a", "l.mode=meanwhile")

	s = startSaving(t, c.View, d)
	connectAll(running, s)
	running.wantPage("a", "k.mode=cut l.mode=meanwhile")
	if values := running.LinkFeed(running.id("a"), 1); !values.marks(valueOf(running.Values(running.id("a")), "k.mode")) {
		t.Error("a link would take the value for a new one")
	}

	s.saveTo(d)
	if f, _ := d.read(); len(f.eras) != 1 || slices.ContainsFunc(f.values(), func(v savedValue) bool { return v.value.stamp.era != f.eras[0].era }) {
		t.Errorf("the files have the eras %v and the values %v", f.eras, f.values())
	}
}

func TestRestoredValueDoesNotTakeALinkedSiteBack(t *testing.T) {
	c, d := newCluster(t, "near", "a"), new(memoryDisk)
	far := newTestStore(t, newCluster(t, "far", "a").View, new(time.Duration), 7)
	startAndForward := func(events ...string) *testStore {
		s := startSaving(t, c.View, d)
		s.setRole(leading, 1, 0)
		s.put("a", events...)
		for _, v := range s.LinkFeed(s.id("a"), 1).Take(10, frameBytes) {
			_, _ = far.Put(far.target("a"), Value{Tail: v.Tail, Linked: true}, nil)
		}
		return s
	}

	startAndForward("k.mode=old", "l.mode=old", "m.mode=old").saveTo(d)
	s := startAndForward()
	s.put("a", "l.mode=unsent", "m.mode=unsent")
	s.saveTo(d)
	startAndForward("k.mode=new", "m.mode=new") // it crashes before it saves them
	far.put("a", "m.mode=own")
	startAndForward()
	far.wantPage("a", "k.mode=new l.mode=unsent m.mode=own")

	for _, v := range far.seen {
		if parts, _ := proto.ParseTail(v.Tail); hasEntry(&parts, restoredEntry) {
			t.Errorf("a subscriber gets the mark with %s", textOf(v))
		}
	}
}

// The source has lost its disk, and its wall clock has gone back.
func TestNewValueOfALinkWinsWhateverTheNumberOfItsEra(t *testing.T) {
	c := newCluster(t, "near", "a")
	far := newTestStore(t, newCluster(t, "far", "a").View, new(time.Duration), 7)
	forward := func(era int, events ...string) {
		near := newTestStore(t, c.View, new(time.Duration), era)
		near.put("a", events...)
		for _, v := range near.seen {
			_, _ = far.Put(far.target("a"), Value{Tail: v.Tail, Linked: true}, nil)
		}
	}

	forward(int(time.Hour), "k.mode=old", "l.mode=old", "m.go=old")
	far.put("a", "l.mode=own")
	forward(1, "k.mode=new", "l.mode=new", "m.stop=new")
	far.wantPage("a", "k.mode=new l.mode=new m.go=old m.stop=new")
}

func TestFileOfEachFormatOpensWhole(t *testing.T) {
	c := newCluster(t, "c", "a", "b")
	if *update {
		d := new(memoryDisk)
		s := startSaving(t, c.View, d)
		far := newTestStore(t, newCluster(t, "far", "a").View, s.now, 7)
		far.put("a", "linked.go=0")
		_, _ = s.Put(s.target("b"), Value{Tail: far.seen[0].Tail, Cost: 3, Foreign: true, Linked: true}, nil)
		s.put("a", "k.release=1", "k.stop=replaced")
		s.saveTo(d)
		s.put("a", "k.stop=2")
		if err := errors.Join(s.save(d, true), os.WriteFile("testdata/values.2", d.files[1], 0o644)); err != nil {
			t.Fatal(err)
		}
	}

	for _, path := range []string{"testdata/latest-values.1", "testdata/values.2"} {
		content, _ := os.ReadFile(path)
		s := startSaving(t, c.View, &memoryDisk{files: map[uint64][]byte{1: content}})
		s.wantValues("a", "k.release=1 k.stop=2")
		s.wantValues("b", "linked.go=0")
		s.wantFinding("", "")
		if slot := s.topics[s.id("b")].changes.list[0].slot; slot.value.Cost != 3 || !slot.value.Foreign || !slot.value.Linked ||
			!slot.arrivals.covers(slot.value.source.stamp) || slot.value.source.era != 7 {
			t.Errorf("%s: got %+v", path, slot)
		}
		if len(s.formerEras) != 1 || s.formerEras[0].left < int64(2*time.Millisecond) {
			t.Errorf("%s: the former eras are %v", path, s.formerEras)
		}
	}
}

func TestDamageIsAnErrorUnlessACrashCanHaveCausedIt(t *testing.T) {
	whole, _ := os.ReadFile("testdata/latest-values.1")
	for i := len(wholeFileMagic); i < len(whole); i++ {
		damaged := slices.Clone(whole)
		damaged[i]++
		if newSaved().addFile(damaged) == nil || newSaved().addFile(whole[:i]) == nil {
			t.Fatalf("format 1: a change of byte %d, or an end there, goes unnoticed", i)
		}
	}

	content, _ := os.ReadFile("testdata/values.2")
	_, lastRecord := blocksAt(content, 0)
	for i := range content {
		damaged, f, cut := slices.Clone(content), newSaved(), newSaved()
		damaged[i]++
		if err := f.addFile(damaged); (err != nil) != (i < lastRecord) || err == nil && (f.isFinal || len(f.values()) != 3) {
			t.Fatalf("a change of byte %d: %v, %+v", i, err, f)
		}
		if err := cut.addFile(content[:i]); err != nil || cut.isFinal {
			t.Fatalf("a file of %d bytes: %v, %+v", i, err, cut)
		}
	}

	if f := newSaved(); f.addFile(content) != nil || f.addFile(content[:10]) != nil || f.isFinal {
		t.Error("a torn first record of the next start passes for a clean stop")
	}
	if f := newSaved(); f.addFile(append(slices.Clone(content), content[:lastRecord]...)) != nil || textOf(f.values()[2].value) != "k.stop=2" {
		t.Error("a record counts at another offset than its own")
	}
	if newSaved().addFile([]byte(magicPrefix+"3")) == nil {
		t.Error("a later format passes for a torn record")
	}
}

func FuzzFile(f *testing.F) {
	content, _ := os.ReadFile("testdata/values.2")
	blocks, _ := blocksAt(content, 0)
	f.Add(blocks[0], blocks[1], content)
	c := newCluster(f, "c", "a", "b")

	f.Fuzz(func(t *testing.T, head, frame, file []byte) {
		files := found{saved: newSaved()}
		if files.addRecord([][]byte{head, frame}) != nil || files.addFile(file) != nil {
			return
		}
		s := newTestStore(t, c.View, new(time.Duration), 1)
		s.resume("n1", files)
		s.load(true)
		if loaded, read := s.Stats().Values, len(files.values()); loaded > read {
			t.Errorf("it has loaded %d of %d values", loaded, read)
		}
	})
}
