package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"floe/cluster/datadir"
	"floe/scripts/floetest/needs"
)

// After any single bit flip in a stored entry, decoding either fails or returns the original entry.
func TestFlippedBitInEntryIsDetectedOrHarmless(t *testing.T) {
	want := entries(3, 1)[0]
	var raw []byte
	mem := &oneEntry{}
	sealed := withTrailers([]*raft.Log{want}, 2)[0]
	raw = mem.encode(t, sealed)
	found := 0
	for bit := range len(raw) * 8 {
		flipped := bytes.Clone(raw)
		flipped[bit/8] ^= 1 << (bit % 8)
		got, err := mem.decode(t, flipped)
		if err != nil {
			found++
			continue
		}
		if d := cmp.Diff(got, *want); d != "" {
			t.Fatalf("bit %d of byte %d: corruption was not detected:\n%s", bit%8, bit/8, d)
		}
	}
	if found < len(raw)*7 {
		t.Errorf("got %d of %d flips found, want nearly all", found, len(raw)*8)
	}
}

// oneEntry encodes and decodes through raft-boltdb's own file.
type oneEntry struct{ s *Store }

func (o *oneEntry) encode(t *testing.T, l *raft.Log) []byte {
	dir := t.TempDir()
	o.s = open(t, dir, Config{})
	if err := o.s.db.StoreLogs([]*raft.Log{l}); err != nil {
		t.Fatal(err)
	}
	o.s.Close()
	var raw []byte
	editBolt(t, dir, "logs", indexKey(l.Index), func(b []byte) []byte { raw = b; return b })
	return raw
}

func (o *oneEntry) decode(t *testing.T, raw []byte) (raft.Log, error) {
	var l raft.Log
	err := protect(func() error { return decodeEntry(raw, &l) })
	if err != nil {
		return l, err
	}
	_, err = stripTrailer(&l, 3)
	return l, err
}

func TestOpenReportsIndexOfCorruptEntry(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 9))
	s.Close()
	editBolt(t, dir, "logs", indexKey(5), func(b []byte) []byte {
		return bytes.Replace(b, []byte("command 5"), []byte("command 6"), 1)
	})
	_, err := Open(dir, Config{})
	c := (*CorruptError)(nil)
	if !errors.As(err, &c) || c.Index != 5 || c.File != filepath.Join(dir, datadir.Log) {
		t.Fatalf("got %v, want CorruptError of entry 5", err)
	}
}

func TestOpenRejectsEntryStoredUnderWrongIndex(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 9))
	s.Close()
	var other []byte
	editBolt(t, dir, "logs", indexKey(5), func(b []byte) []byte { other = b; return b })
	editBolt(t, dir, "logs", indexKey(1<<60), func([]byte) []byte { return other })
	if _, err := Open(dir, Config{}); !is[*CorruptError](err) {
		t.Fatalf("got %v, want CorruptError", err)
	}
}

func TestOpenRejectsCorruptStableValue(t *testing.T) {
	for _, key := range [][]byte{keyCurrentTerm, keyVoteTerm, keyVoteCand, keyOwner} {
		dir := t.TempDir()
		s := open(t, dir, Config{})
		if err := s.SetUint64(key, 5); err != nil {
			t.Fatal(err)
		}
		s.Close()
		editBolt(t, dir, "conf", key, func(b []byte) []byte { b[7] ^= 2; return b })
		_, err := Open(dir, Config{})
		c := (*CorruptError)(nil)
		if !errors.As(err, &c) || c.Key != string(key) {
			t.Errorf("%s: got %v, want CorruptError", key, err)
		}
	}
}

// After random bit flips, zeroing or truncation of the file, Open either fails or finds the original contents.
func TestRandomFileCorruptionIsDetectedOrHarmless(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	const mutants = 90
	s := open(t, dir, Config{})
	for i := uint64(1); i < 400; i += 40 {
		mustStore(t, s, entries(i, 40))
	}
	s.DeleteRange(1, 100)
	s.SetUint64(keyCurrentTerm, 9)
	want := dump(t, s)
	s.Close()
	intact := pagesOf(t, dir)
	used := usedBytes(intact)
	r := rand.New(rand.NewPCG(1, 2))
	outcome := map[string]int{}
	for i := range mutants {
		b := bytes.Clone(intact)
		at := r.IntN(used)
		switch kind := i % 3; kind {
		case 0:
			b[at] ^= 1 << r.IntN(8)
		case 1:
			clear(b[at:min(at+1+r.IntN(4096), len(b))])
		case 2:
			b = b[:at]
		}
		name := fmt.Sprintf("mutant %d at %d", i, at)
		got, err := openMutant(t, b)
		switch {
		case err != nil && !is[*CorruptError](err):
			t.Errorf("%s: got %v, want CorruptError", name, err)
		case err != nil:
			outcome["refused"]++
		case !reflect.DeepEqual(got, want):
			t.Errorf("%s: corruption was not detected:\n%s", name, cmp.Diff(got, want))
		default:
			outcome["harmless"]++
		}
	}
	t.Logf("of %d mutants: %v", mutants, outcome)
	if outcome["refused"] < mutants/3 {
		t.Errorf("corrupt files refused = %d, want at least the truncated ones", outcome["refused"])
	}
}

// openMutant opens a data directory with the given database file, and returns its contents.
func openMutant(t *testing.T, db []byte) (contents []raft.Log, err error) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, datadir.Log), db, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := Open(dir, Config{})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if err := s.CheckContinuity(100); is[*GapError](err) {
		return nil, &CorruptError{File: s.path, Err: err}
	}
	return dump(t, s), nil
}

func dump(t *testing.T, s *Store) []raft.Log {
	t.Helper()
	first, last, err := s.bounds()
	if err != nil {
		t.Fatal(err)
	}
	var all []raft.Log
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); err == nil {
			all = append(all, l)
		}
	}
	term, _ := s.GetUint64(keyCurrentTerm)
	return append(all, raft.Log{Term: term})
}

// pagesOf reads the database in dir, without the 16 MiB of zeros after its last page.
func pagesOf(t *testing.T, dir string) []byte {
	t.Helper()
	f, err := os.Open(filepath.Join(dir, datadir.Log))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	m, err := newestMeta(f)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, m.end*uint64(m.pageSize))
	if _, err := f.ReadAt(b, 0); err != nil {
		t.Fatal(err)
	}
	return b
}

// usedBytes returns the length of b without trailing zeros.
func usedBytes(b []byte) int { return len(bytes.TrimRight(b, "\x00")) }

// A copy of the file taken after an acknowledged append, as a power cut would leave it, contains that append.
func TestAcknowledgedAppendSurvivesFileCopy(t *testing.T) {
	dir, cut := t.TempDir(), t.TempDir()
	s := open(t, dir, Config{})
	for i := uint64(1); i <= 20; i++ {
		s.StageCommitIndex(i - 1)
		mustStore(t, s, entries(i, 1))
		if err := os.WriteFile(filepath.Join(cut, datadir.Log), pagesOf(t, dir), 0o600); err != nil {
			t.Fatal(err)
		}
		c := open(t, cut, Config{})
		last, _ := c.LastIndex()
		commit, err := c.GetCommitIndex()
		if last != i || commit != i-1 || err != nil {
			t.Fatalf("after %d: got last %d, commit %d, %v", i, last, commit, err)
		}
		c.Close()
	}
}

// Decrementing the last leaf's element count would silently remove an acknowledged entry from the end of the log.
func TestOpenRejectsReducedElementCount(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 400))
	s.Close()
	b := pagesOf(t, dir)
	at := bytes.LastIndex(b, []byte("command 400")) / os.Getpagesize() * os.Getpagesize()
	b[at+10]--
	if _, err := openMutant(t, b); !is[*CorruptError](err) {
		t.Errorf("got %v, want CorruptError", err)
	}
}

// On its own, bbolt would silently roll back one transaction.
func TestOpenRejectsCorruptMetaPage(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 3))
	mustStore(t, s, entries(4, 1))
	s.Close()
	intact := pagesOf(t, dir)
	for page := range 2 {
		b := bytes.Clone(intact)
		b[page*os.Getpagesize()+metaOffset+metaTxID] ^= 1
		if _, err := openMutant(t, b); !is[*CorruptError](err) {
			t.Errorf("meta page %d: got %v, want CorruptError", page, err)
		}
	}
}

// An outdated meta page is what a disk leaves when it loses a write.
func TestOpenRejectsOutdatedMetaPage(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 1))
	old := pagesOf(t, dir)
	for i := uint64(2); i < 6; i++ {
		mustStore(t, s, entries(i, 1))
	}
	s.Close()
	intact := pagesOf(t, dir)
	for page := range 2 {
		b := bytes.Clone(intact)
		at := page * os.Getpagesize()
		copy(b[at:at+os.Getpagesize()], old[at:])
		if _, err := openMutant(t, b); !is[*CorruptError](err) {
			t.Errorf("meta page %d: got %v, want CorruptError", page, err)
		}
	}
}

// On its own, bbolt would follow the cycle until memory runs out.
func TestOpenRejectsPageCycle(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 900))
	s.Close()
	path := filepath.Join(dir, datadir.Log)
	intact := pagesOf(t, dir)
	size, found := os.Getpagesize(), 0
	for id := 2; (id+1)*size <= len(intact); id++ {
		const branch = 1 // the page type, at offset 8 of the header
		if page := intact[id*size:]; binary.NativeEndian.Uint64(page) != uint64(id) || binary.NativeEndian.Uint16(page[8:]) != branch {
			continue
		}
		found++
		corrupt := bytes.Clone(intact)
		binary.NativeEndian.PutUint64(corrupt[id*size+pageHead+8:], uint64(id))
		if err := os.WriteFile(path, corrupt, 0o600); err != nil {
			t.Fatal(err)
		}
		if again, err := Open(dir, Config{}); err == nil {
			again.Close()
			t.Errorf("Open succeeded although page %d points to itself", id)
		} else if c := (*CorruptError)(nil); !errors.As(err, &c) {
			t.Errorf("page %d: %v", id, err)
		}
	}
	if found == 0 {
		t.Error("the database has no branch page")
	}
}

// The test flips bits in a database with branch, overflow and free pages. checkTree must report each flip with a short
// error, unless the flip is in unused space or in a value. In that case the Store must either detect the flip or return
// the original contents.
func TestBitFlipsInTreeAreDetectedOrHarmless(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	s := open(t, dir, Config{})
	for i := uint64(1); i < 200; i += 40 {
		mustStore(t, s, entries(i, 40))
	}
	large := entries(201, 3)
	for _, l := range large {
		l.Data = bytes.Repeat([]byte("x"), fullReadMax+1)
	}
	mustStore(t, s, large)
	s.DeleteRange(1, 100)
	s.SetUint64(keyCurrentTerm, 9)
	want := dump(t, s)
	s.Close()
	intact := pagesOf(t, dir)
	m, err := newestMeta(bytes.NewReader(intact))
	if err != nil {
		t.Fatal(err)
	}
	if err := checkTree(bytes.NewReader(intact), m); err != nil {
		t.Fatalf("checkTree of the intact file = %v, want nil", err)
	}
	var bits []int
	for page := firstPage; page < int(m.end); page++ {
		for bit := range pageHead * 8 {
			bits = append(bits, page*int(m.pageSize)*8+bit)
		}
	}
	r := rand.New(rand.NewPCG(3, 4))
	for range 2_000 {
		bits = append(bits, (firstPage*int(m.pageSize)+r.IntN((int(m.end)-firstPage)*int(m.pageSize)))*8+r.IntN(8))
	}
	kinds, opened := map[uint16]bool{}, 0
	corrupt := bytes.Clone(intact)
	for _, bit := range bits {
		corrupt[bit/8] ^= 1 << (bit % 8)
		err := checkTree(bytes.NewReader(corrupt), m)
		switch {
		case err != nil:
			kinds[binary.NativeEndian.Uint16(intact[bit/8/int(m.pageSize)*int(m.pageSize)+8:])] = true
			if text := err.Error(); len(text) > 200 || strings.Contains(text, "runtime") || strings.Contains(text, "panic") {
				t.Errorf("bit %d: %.300s", bit, text)
			}
		case opened < 40 && r.IntN(20) == 0:
			opened++
			if got, err := openMutant(t, corrupt); err != nil && !is[*CorruptError](err) {
				t.Errorf("bit %d: got %v, want CorruptError", bit, err)
			} else if err == nil && !reflect.DeepEqual(got, want) {
				t.Errorf("bit %d: corruption was not detected", bit)
			}
		}
		corrupt[bit/8] ^= 1 << (bit % 8)
	}
	t.Logf("%d bits of %d pages, %d not found by the tree", len(bits), m.end, opened)
	for _, kind := range []uint16{branchPage, leafPage, freeListPage} {
		if !kinds[kind] {
			t.Errorf("no corruption was detected in pages of kind %#x", kind)
		}
	}
}

// bbolt accepts a leaf without elements, which would silently drop the last entries of the log.
func TestOpenRejectsEmptyLeaf(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 400))
	s.Close()
	b := pagesOf(t, dir)
	last := bytes.LastIndex(b, []byte("command 400")) / os.Getpagesize() * os.Getpagesize()
	binary.NativeEndian.PutUint16(b[last+10:], 0)
	if _, err := openMutant(t, b); !is[*CorruptError](err) {
		t.Errorf("got %v, want CorruptError", err)
	}
}

// After this corruption the keys are still ordered. But bbolt finds a page in its parent by its first key, so the next
// write would leave the parent pointing to a free page.
func TestOpenRejectsLoweredBranchKey(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Config{})
	mustStore(t, s, entries(1, 100))
	s.Close()
	b := pagesOf(t, dir)
	for at := 0; at < len(b); at += os.Getpagesize() {
		if p := pageOf(b[at:]); p.kind == branchPage {
			b[at+pageHead+p.count*elementSize+7] ^= 1 // index 1 becomes 0
		}
	}
	if _, err := openMutant(t, b); !is[*CorruptError](err) {
		t.Errorf("got %v, want CorruptError", err)
	}
}

// inspect accepts every tree that results from appends, gaps and deletions at both ends, as Raft makes them.
func TestInspectAcceptsValidTrees(t *testing.T) {
	s := open(t, t.TempDir(), Config{})
	r := rand.New(rand.NewPCG(5, 6))
	for step := range 40 {
		first, last, err := s.bounds()
		if err != nil {
			t.Fatal(err)
		}
		switch at := first + r.Uint64N(last-first+1); r.IntN(4) {
		case 0:
			err = s.DeleteRange(first, at)
		case 1:
			err = s.DeleteRange(at, last)
		default:
			logs := entries(last+1+r.Uint64N(2)*9, 1+r.IntN(250))
			for _, l := range logs {
				l.Data = make([]byte, r.IntN(2000)) // few entries per page give a deep tree
			}
			err = s.StoreLogs(logs)
		}
		if err := errors.Join(err, inspect(s.path)); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
	}
}
