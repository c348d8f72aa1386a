package logstore

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/datadir"
	"floe/scripts/floetest/needs"
)

// compactableCount is the number of large entries that makes a file worth compacting, given its 16 MiB growth step.
const compactableCount = 224

// appendLarge appends n entries of 256 KiB starting at index, and returns the next index.
func appendLarge(t *testing.T, s *Store, index uint64, n int) uint64 {
	t.Helper()
	data := make([]byte, 256<<10)
	for i := range data {
		data[i] = byte(rand.IntN(256))
	}
	var logs []*raft.Log
	for range n {
		logs = append(logs, &raft.Log{Index: index, Term: 3, Type: raft.LogCommand, Data: data})
		index++
	}
	for batch := range slices.Chunk(logs, 32) {
		mustStore(t, s, batch)
	}
	return index
}

// appendTime returns the median duration of n single-entry appends.
func appendTime(t *testing.T, s *Store, index uint64, n int) time.Duration {
	t.Helper()
	took := make([]time.Duration, n)
	for i := range took {
		one := entries(index+uint64(i), 1)
		begin := time.Now()
		mustStore(t, s, one)
		took[i] = time.Since(begin)
	}
	slices.Sort(took)
	return took[n/2]
}

// wantSmall checks that the file is small and has few free pages.
func wantSmall(t *testing.T, s *Store) {
	t.Helper()
	z, err := s.Sizes()
	if err != nil {
		t.Fatal(err)
	}
	if z.FileBytes > compactFree || z.FreePages > 2048 {
		t.Errorf("the file has %d bytes and %d free pages, want it compacted", z.FileBytes, z.FreePages)
	}
}

// Deleting most of a large log shrinks the file, so that appends are fast again. No entry is lost, and the file reopens
// normally.
func TestDeleteRangeCompactsLargeFile(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 256))
	first := appendTime(t, s, 257, 200)
	s.SetUint64(keyCurrentTerm, 9)
	next := appendLarge(t, s, 457, compactableCount)
	mustStore(t, s, entries(next, 100))
	if err := s.DeleteRange(1, next-1); err != nil {
		t.Fatal(err)
	}
	wantSmall(t, s)
	t.Logf("an append took %v at first, takes %v afterwards", first, appendTime(t, s, next+100, 200))
	want := dump(t, s)
	if len(want) != 301 {
		t.Errorf("%d entries, want 301", len(want))
	}
	s.Close()
	s = open(t, dir, Config{})
	diff(t, "after opening again", dump(t, s), want)
}

// Open compacts a file that could not be compacted while running, and removes a partial copy left by a crash.
func TestOpenCompactsLargeFile(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	s := open(t, dir, Config{})
	db := s.db.(*boltBackend)
	next := appendLarge(t, s, 1, compactableCount)
	mustStore(t, s, entries(next, 100))
	if err := db.db.DeleteRange(1, next-1); err != nil { // bypasses compaction
		t.Fatal(err)
	}
	want := dump(t, s)
	if z, _ := s.Sizes(); z.FileBytes <= compactFree {
		t.Fatalf("file size = %d, want more than compactFree", z.FileBytes)
	}
	s.Close()
	partial := filepath.Join(dir, datadir.Log+tmpSuffix)
	if err := os.WriteFile(partial, make([]byte, 9999), 0o600); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir, Config{})
	wantSmall(t, s)
	diff(t, "after the start", dump(t, s), want)
	if _, err := os.Stat(partial); err == nil {
		t.Error("the partial copy was not removed")
	}
}

func TestFailedCompactionKeepsOldFileInUse(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	s := open(t, dir, Config{})
	next := appendLarge(t, s, 1, compactableCount)
	mustStore(t, s, entries(next, 10))
	if err := os.MkdirAll(filepath.Join(dir, datadir.Log+tmpSuffix, "in the way"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteRange(1, next-1); err != nil {
		t.Fatal(err)
	}
	if size, free := s.db.(*boltBackend).size(); !worthCompacting(size, free) {
		t.Fatalf("%d of %d bytes are free, want a file that is still worth compacting", free, size)
	}
	mustStore(t, s, entries(next+10, 10))
	if got := dump(t, s); len(got) != 21 {
		t.Errorf("%d entries, want 21", len(got))
	}
}

// A small amount of free space is left for bbolt to reuse.
func TestWorthCompactingThresholds(t *testing.T) {
	for _, test := range []struct {
		size, free int64
		want       bool
	}{
		{16 << 20, 15 << 20, false},
		{64 << 20, 40 << 20, false},
		{64 << 20, 48 << 20, true},
		{320 << 20, 300 << 20, true},
		{1 << 30, 1 << 29, false},
	} {
		if got := worthCompacting(test.size, test.free); got != test.want {
			t.Errorf("worthCompacting with %d of %d bytes free = %v, want the opposite", test.free, test.size, got)
		}
	}
}
