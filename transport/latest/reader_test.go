package latest

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
)

func (s *testStore) wantRead(r *Reader, of Topic, limit Batch, want string, wantDone bool) {
	s.t.Helper()
	if values, done := s.Read(nil, r, of, limit); textsOf(values) != want || done != wantDone {
		s.t.Errorf("read %q, and done is %t; want %q and %t", textsOf(values), done, want, wantDone)
	}
}

func TestSeriesOfReadsEndsAfterOneSweepAndRepeatsNothing(t *testing.T) {
	_, s := startStore(t)
	s.put("a", "k.go=1", "l.go=2", "m.go=3")
	a, _ := s.Holding(s.id("a"))
	r, one := new(Reader), Batch{Values: 1, Bytes: frameBytes}

	s.wantRead(r, a, one, "k.go=1", false)
	s.put("a", "k.go=4", "l.go=5", "l.stop=6", "new.go=7")
	s.wantRead(r, a, everything, "l.go=5 l.stop=6 m.go=3", true)
	s.wantRead(r, a, Batch{Values: 9, Bytes: 1}, "k.go=4", false)
	s.wantRead(r, a, everything, "new.go=7", true)
	s.wantRead(r, a, everything, "", true)
	if r.cursor != nil {
		t.Error("an idle reader keeps its cursor")
	}

	s.put("a", "k.go=8", "k.go=9", "k.go=10")
	s.wantRead(r, a, everything, "k.go=10", true)
	if got := s.Stats().SkippedForReceivers; got != 2 {
		t.Errorf("%d skips are counted, want 2", got)
	}
}

func TestReaderGetsNoValueOfALaterPeriod(t *testing.T) {
	c, s := startStore(t)
	s.put("a", "k.go=1")
	former, _ := s.Holding(s.id("a"))
	commit(t, c, fsm.DropPolicy{Pattern: ">"}, setLatest("a"))
	s.put("a", "k.go=2")

	present, _ := s.Holding(s.id("a"))
	s.wantRead(new(Reader), former, everything, "", true)
	s.wantRead(new(Reader), present, everything, "k.go=2", true)
}

func TestPublisherCanLeaveOutItsOwnValuesButNotTheirRepeats(t *testing.T) {
	_, stores := startStores(t, 2)
	s, streams := stores[0], connectAll(stores...)
	stores[1].put("a", "k.go=late")
	*s.now++
	for publisher, text := range []string{"l.go=anonymous", "k.stop=own", "m.go=other"} {
		ev := event(text)
		ev.Publisher = uint32(publisher)
		*s.now += 1000
		_, _ = s.Put(s.target("a"), ev, nil)
	}

	a, _ := s.Holding(s.id("a"))
	r, others := new(Reader), Batch{Values: 9, Bytes: frameBytes, Except: 1}
	s.wantRead(r, a, others, "l.go=anonymous m.go=other", true)
	carry(streams...)
	s.wantRead(r, a, others, "k.go=late k.stop=own", true)
}

// wantPage checks all values of a topic, by key.
func (s *testStore) wantPage(topic, want string) {
	s.t.Helper()
	if page, err := s.Page(s.t.Context(), s.id(topic), Query{Limit: 100}); err != nil || textsOf(page.Values) != want {
		s.t.Errorf("topic %s has %q, want %q: %v", topic, textsOf(page.Values), want, err)
	}
}

func TestPagesAreSortedByKeyAndSearchedInAnyCase(t *testing.T) {
	c, s := startStore(t)
	s.wantPage("a", "")
	s.put("a", "r2.stop=1", "Door.open=2", "r2.go=3")
	s.wantPage("a", "Door.open=2 r2.stop=1 r2.go=3")
	s.put("a", "r3.go=4", ".reset=5", "r1.go=6")

	for _, row := range []struct {
		query Query
		want  string
	}{
		{Query{Limit: 2}, "5 r1: .reset=5 Door.open=2"},
		{Query{Limit: 2, From: "r1"}, "5 r3: r1.go=6 r2.stop=1 r2.go=3"},
		{Query{Limit: 2, From: "r21"}, "5 : r3.go=4"},
		{Query{Limit: 2, Search: "dO"}, "1 : Door.open=2"},
		{Query{Limit: 1, Search: "R", From: "r"}, "4 r2: r1.go=6"},
		{Query{Limit: 1, Key: new("")}, "1 : .reset=5"},
		{Query{Limit: 1, Key: new("r")}, "0 : "},
	} {
		page, err := s.Page(t.Context(), s.id("a"), row.query)
		if got := fmt.Sprintf("%d %s: %s", page.Keys, page.Next, textsOf(page.Values)); err != nil || got != row.want {
			t.Errorf("%+v: got %q, want %q: %v", row.query, got, row.want, err)
		}
	}

	commit(t, c, fsm.DropPolicy{Pattern: ">"})
	if _, err := s.Page(t.Context(), s.id("a"), Query{Limit: 1}); err != ErrNoPolicy {
		t.Errorf("got %v, want %v", err, ErrNoPolicy)
	}
}

func TestPagingReachesLargeValuesAndKeysThatAreNotText(t *testing.T) {
	_, s := startStore(t)
	large := strings.Repeat("x", pageBytes)
	s.put("a", "\xff.go=", `"\xff".go=`, "\xfe.go=", "a.go="+large, "b.go=")

	for limit, want := range map[int]string{1: "[1 2 1 1]", 9: "[4 1]"} {
		var sizes []int
		for query := (Query{Limit: limit}); len(sizes) == 0 || query.From != ""; {
			page, _ := s.Page(t.Context(), s.id("a"), query)
			sizes = append(sizes, len(page.Values))
			query.From = strings.ToValidUTF8(page.Next, "?")
		}
		if got := fmt.Sprint(sizes); got != want {
			t.Errorf("with a limit of %d, the pages have %s values, want %s", limit, got, want)
		}
	}
}

func TestReaderBeginsAgainInANewPeriod(t *testing.T) {
	c, s := startStore(t)
	s.put("a", "k.go=1", "k.go=2")
	r := new(Reader)
	former, _ := s.Holding(s.id("a"))
	s.wantRead(r, former, everything, "k.go=2", true)

	commit(t, c, fsm.DropPolicy{Pattern: ">"}, setLatest("a"))
	s.put("a", "k.go=3")
	present, _ := s.Holding(s.id("a"))
	s.wantRead(r, present, everything, "k.go=3", true)
}
