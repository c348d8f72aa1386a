package check_test

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// routes adds a successful operation on the route table.
func (s *builder) routes(function string, in, out *history.Value) *history.Op {
	return s.add(history.Op{Func: function, Key: "routes", Outcome: history.OK, In: in, Out: out})
}

func (s *builder) load(table, version uint64) {
	s.routes("load", &history.Value{Table: table}, &history.Value{Version: version})
}

func (s *builder) read(function string, table, version uint64) {
	s.routes(function, nil, &history.Value{Table: table, Version: version})
}

func (s *builder) own(meid, owner string, version uint64) {
	s.add(history.Op{Func: "own", Key: meid, Outcome: history.OK, In: &history.Value{Owner: owner}, Out: &history.Value{Version: version}})
}

func (s *builder) owner(meid, owner string) {
	s.add(history.Op{Func: "owner", Key: meid, Outcome: history.OK, Out: &history.Value{Owner: owner, Absent: owner == ""}})
}

func TestTablesDetectsMixedAndMisorderedTables(t *testing.T) {
	for name, c := range map[string]struct {
		broken bool
		build  func(*builder)
	}{
		"kept": {build: func(s *builder) {
			s.load(1, 10)
			s.read("routes", 1, 12)
			s.load(2, 15)
			s.read("stale", 1, 12)
			s.read("routes", 2, 15)
		}},
		"half a table": {broken: true, build: func(s *builder) {
			s.load(1, 10)
			s.routes("stale", nil, &history.Value{Table: 1, Version: 10, Mixed: "first marker is from table 1, last marker is from table 2"})
		}},
		"an application holds half a table": {broken: true, build: func(s *builder) {
			s.load(1, 10)
			s.read("routes", 1, 10)
			s.routes("app", nil, &history.Value{Mixed: "first marker is from table 1, last marker is from table 2"})
		}},
		"an old table under a new version": {broken: true, build: func(s *builder) {
			s.load(1, 10)
			s.load(2, 15)
			s.read("stale", 1, 16)
		}},
		"a new table under an old version": {broken: true, build: func(s *builder) {
			s.load(1, 10)
			s.load(2, 15)
			s.read("stale", 2, 12)
		}},
		"an older version is read later": {broken: true, build: func(s *builder) {
			s.load(1, 10)
			s.load(2, 15)
			s.read("routes", 1, 12)
		}},
		"two tables of one version": {broken: true, build: func(s *builder) {
			s.load(1, 10)
			s.load(2, 10)
			s.read("routes", 2, 10)
		}},
		"no reads": {broken: true, build: func(s *builder) { s.load(1, 10) }},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			wantBroken(t, check.Tables(s.ops), c.broken)
		})
	}
}

func TestReadTableDetectsMixedTables(t *testing.T) {
	sinks := check.Sinks{"a:1": "A", "b:1": "B"}
	text := func(first, last uint64, to func(i int) string) []string {
		lines := []string{"mse|20000|-1|" + check.MarkerEndpoint(first), "mse|29999|-1|" + check.MarkerEndpoint(last)}
		for i := range check.RouteCount {
			lines = append(lines, "mse|"+strconv.Itoa(check.FirstRoute+i)+"|-1|"+to(i))
		}
		return lines
	}
	toB := func(int) string { return "b:1" }
	if table, mixed := sinks.ReadTable(text(7, 7, toB)); table != 7 || mixed != "" {
		t.Errorf("ReadTable = %d, %q, want table 7, not mixed", table, mixed)
	}
	for name, lines := range map[string][]string{
		"marks":         text(7, 8, toB),
		"other side":    text(8, 8, toB),
		"both sides":    text(7, 7, func(i int) string { return []string{"a:1", "b:1"}[i%2] }),
		"missing route": text(7, 7, toB)[:check.RouteCount],
	} {
		if _, mixed := sinks.ReadTable(lines); mixed == "" {
			t.Errorf("%s: mixed is empty, want a description", name)
		}
	}
}

func TestRegisterChecksTableAndMEIDLinearizability(t *testing.T) {
	for name, c := range map[string]struct {
		broken bool
		build  func(*builder)
	}{
		"kept": {build: func(s *builder) {
			s.own("m", "x:1", 3)
			s.owner("m", "x:1")
			s.add(history.Op{Func: "disown", Key: "m", Outcome: history.OK})
			s.owner("m", "")
			s.load(1, 5)
			s.routes("swap", &history.Value{Table: 3, Was: 1}, &history.Value{Version: 6})
			s.read("routes", 3, 6)
		}},
		"read in flight across a window boundary": {build: func(s *builder) {
			s.load(1, 1)
			for i := range uint64(199) {
				s.load(i+2, i+2)
			}
			s.read("routes", 250, 250)
			s.ops[len(s.ops)-1].Start = s.ops[100].Start + 1
			for i := uint64(201); i < 260; i++ {
				s.load(i, i)
			}
			slices.SortFunc(s.ops, func(a, b history.Op) int { return cmp.Compare(a.Start, b.Start) })
		}},
		"a former owner is read": {broken: true, build: func(s *builder) {
			s.own("m", "x:1", 3)
			s.own("m", "y:1", 4)
			s.owner("m", "x:1")
		}},
		"two owners": {broken: true, build: func(s *builder) {
			s.own("m", "x:1", 3)
			s.add(history.Op{Func: "own", Key: "m", Outcome: history.Info, In: &history.Value{Owner: "y:1"}})
			s.owner("m", "y:1")
			s.owner("m", "x:1")
		}},
		"an owner after the deletion": {broken: true, build: func(s *builder) {
			s.own("m", "x:1", 3)
			s.add(history.Op{Func: "disown", Key: "m", Outcome: history.OK})
			s.owner("m", "x:1")
		}},
		"previous table is read": {broken: true, build: func(s *builder) {
			s.load(1, 5)
			s.load(2, 6)
			s.read("routes", 1, 6)
		}},
		"two changes of one table": {broken: true, build: func(s *builder) {
			s.load(1, 5)
			s.routes("swap", &history.Value{Table: 3, Was: 1}, &history.Value{Version: 6})
			s.routes("swap", &history.Value{Table: 5, Was: 1}, &history.Value{Version: 7})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			wantBroken(t, check.Register(s.ops, 10*time.Second, t.TempDir()), c.broken)
		})
	}
}

func TestAppsRequiresNewestTableAtEnd(t *testing.T) {
	given := func(s *builder, version uint64) {
		s.add(history.Op{Func: "given", Key: "app", Outcome: history.OK, Out: &history.Value{Version: version}})
	}
	end := func(s *builder, holds string) {
		s.add(history.Op{Func: "final", Outcome: history.OK, Out: &history.Value{Text: "t"}})
		s.add(history.Op{Func: "app", Key: "app", Outcome: history.OK, Out: &history.Value{Text: holds}})
	}
	for name, c := range map[string]struct {
		broken bool
		build  func(*builder)
	}{
		"kept":      {build: func(s *builder) { given(s, 1); given(s, 3); end(s, "t") }},
		"corrected": {build: func(s *builder) { given(s, 3); given(s, 2); given(s, 3); end(s, "t") }},
		"regressed": {broken: true, build: func(s *builder) { given(s, 3); given(s, 2); end(s, "t") }},
		"old":       {broken: true, build: func(s *builder) { given(s, 3); end(s, "u") }},
		"never":     {broken: true, build: func(s *builder) { end(s, "t") }},
		"version 0": {broken: true, build: func(s *builder) { given(s, 0); end(s, "t") }},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			wantBroken(t, check.Apps(s.ops), c.broken)
		})
	}
}

func TestAppsNamesTheRightOwnerAndTheMissedChange(t *testing.T) {
	ops := []history.Op{
		{ID: 1, Func: "given", Key: "app:1", Out: &history.Value{Version: 1}},
		{ID: 77, Func: "own", Key: "moved-0", In: &history.Value{Owner: "new:1"}, Outcome: history.OK, Out: &history.Value{}},
		{ID: 78, Func: "final", Outcome: history.OK, Out: &history.Value{Text: "t", Owners: map[string]string{"moved-0": "new:1"}}},
		{ID: 79, Func: "app", Key: "app:1", Out: &history.Value{Text: "u", Owners: map[string]string{"moved-0": "old:1"}}},
	}
	got := strings.Join(check.Apps(ops).Details(), "\n")
	if !strings.Contains(got, "moved-0 is old:1 instead of new:1") || !strings.Contains(got, "it missed operation 77") {
		t.Errorf("got %q, want both owners and operation 77", got)
	}
}
