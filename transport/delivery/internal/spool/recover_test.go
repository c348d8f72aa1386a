package spool

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestLoadExtendsOnlyDurableBacklogsPastDamageAndHoles(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	at := func(n int64) Pos { return Pos{Offset: n * Size(1), Events: n} }
	dir := t.TempDir()
	s := New(Dir(dir))
	l := s.NewLog(true)
	l.Pad()
	for _, n := range []int64{0, 1, 2, 3, 6, 7} {
		_, err := l.Write(at(n), at(n+1), MaxSegment, slices.Values([]Record{{Data: []byte("x")}}))
		must(err)
	}
	open := func(log uint64, durable bool) *Backlog {
		return &Backlog{Owner: []byte("0"), Parts: []Part{{Main: Range{Log: log, Open: true}}}, Durable: durable}
	}
	must(s.Commit(Change{Backlogs: map[uint64]*Backlog{1: open(1, true), 2: open(1, false), 3: open(9, true)},
		Ends: map[uint64]End{1: {To: at(1), Gaps: []Gap{{at(4), at(5)}}}}}))
	s.Close()
	first, err := os.ReadFile(filepath.Join(dir, firstFile))
	if must(err); len(first) != blockSize {
		t.Errorf("the padded file has %d bytes", len(first))
	}
	first[at(2).Offset]++
	must(os.WriteFile(filepath.Join(dir, firstFile), first, 0o600))

	s = New(Dir(dir))
	defer s.Close()
	found, err := s.Load()
	must(err)
	if r := found.Backlogs[1].Parts[0].Main; r.To != at(8) || !slices.Equal(r.Gaps, []Gap{{at(4), at(6)}}) {
		t.Errorf("durable range = %+v", r)
	}
	if r := found.Backlogs[2].Parts[0].Main; r.To != at(1) {
		t.Errorf("ordinary range = %+v", r)
	}
	if id := s.NewLog(true).ID(); id <= 9 || len(s.unsynced) != 2 {
		t.Errorf("the next log is %d, and %d segments await a sync", id, len(s.unsynced))
	}
}
