package check_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestRegisterChecksTopicAndLinkLinearizability(t *testing.T) {
	for name, c := range map[string]struct {
		build  func(*builder)
		broken bool
	}{
		"life of a topic": {build: func(s *builder) {
			s.exists("a", 0)
			s.created("a", 1)
			s.refused("create", "a")
			s.exists("a", 1)
			s.op("destroy", "a", history.OK)
			s.refused("destroy", "a")
			s.exists("a", 0)
			s.created("a", 2)
			s.exists("a", 2)
		}},
		"stale read after a create": {broken: true, build: func(s *builder) {
			s.created("a", 1)
			s.exists("a", 0)
		}},
		"stale read after a destroy": {broken: true, build: func(s *builder) {
			s.created("a", 1)
			s.op("destroy", "a", history.OK)
			s.exists("a", 1)
		}},
		"recreated, read with the old id": {broken: true, build: func(s *builder) {
			s.created("a", 1)
			s.op("destroy", "a", history.OK)
			s.created("a", 2)
			s.exists("a", 1)
		}},
		"created twice": {broken: true, build: func(s *builder) {
			s.created("a", 1)
			s.created("a", 2)
		}},
		"create refused although absent": {broken: true, build: func(s *builder) {
			s.exists("a", 0)
			s.refused("create", "a")
		}},
		"list without an acknowledged topic": {broken: true, build: func(s *builder) {
			s.created("a", 1)
			s.exists("a", 1)
			s.add(history.Op{Func: "topics", Outcome: history.OK, Out: &history.Value{Topics: ids{"b": 2}}})
		}},
		"unknown create takes effect late": {build: func(s *builder) {
			s.op("create", "a", history.Info)
			s.exists("a", 0)
			s.exists("a", 9)
			s.exists("a", 9)
		}},
		"unknown create has two ids": {broken: true, build: func(s *builder) {
			s.op("create", "a", history.Info)
			s.exists("a", 9)
			s.exists("a", 10)
		}},
		"topic vanishes without a destroy": {broken: true, build: func(s *builder) {
			s.op("create", "a", history.Info)
			s.exists("a", 9)
			s.exists("a", 0)
		}},
		"failed operations are left out": {build: func(s *builder) {
			s.op("create", "a", history.Fail)
			s.exists("a", 0)
			s.created("a", 1)
		}},
		"life of a link": {build: func(s *builder) {
			s.linked("link", "a>b", 5, history.OK)
			s.cost("a>b", 5)
			s.refused("link", "a>b")
			s.linked("relink", "a>b", -2, history.OK)
			s.cost("a>b", -2)
			s.op("unlink", "a>b", history.OK)
			s.refused("unlink", "a>b")
		}},
		"stale cost": {broken: true, build: func(s *builder) {
			s.linked("link", "a>b", 5, history.OK)
			s.linked("relink", "a>b", 6, history.OK)
			s.cost("a>b", 5)
		}},
		"refused link changed the cost": {broken: true, build: func(s *builder) {
			s.linked("link", "a>b", 5, history.OK)
			s.add(history.Op{Func: "link", Key: "a>b", Outcome: history.OK, In: &history.Value{Cost: 6}, Out: &history.Value{Refused: true}})
			s.cost("a>b", 6)
		}},
		"final read misses a contended link": {broken: true, build: func(s *builder) {
			s.linked("link", "a>b", 5, history.OK)
			s.linked("relink", "a>b", 6, history.OK)
			s.final("n1", nil, costs{"a>b": 5})
		}},
		"links of destroyed topics are skipped": {build: func(s *builder) {
			s.created("a", 1)
			s.linked("link", "a>b", 5, history.OK)
			s.op("destroy", "a", history.OK)
			s.add(history.Op{Func: "cost", Key: "a>b", Outcome: history.OK, Out: &history.Value{Absent: true}})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			wantBroken(t, check.Register(s.ops, 10*time.Second, ""), c.broken)
		})
	}
}

func TestRegisterChecksLongHistoriesInWindows(t *testing.T) {
	// rounds changes a link's cost count times, and reads it after each change.
	rounds := func(s *builder, count int) {
		for range count {
			cost := int32(len(s.ops) + 1)
			s.linked("relink", "a>b", cost, history.OK)
			s.cost("a>b", cost)
		}
	}
	tables := func(s *builder, count int) {
		for range count {
			number := uint64(len(s.ops) + 1)
			s.table("load", number, 0, history.OK)
			s.table("routes", number, 0, history.OK)
		}
	}
	owners := func(s *builder, count int) {
		for range count {
			owner := fmt.Sprint(len(s.ops))
			s.owned("own", owner, history.OK)
			s.owned("owner", owner, history.OK)
		}
	}
	for name, c := range map[string]struct {
		broken bool
		build  func(*builder)
	}{
		"topic": {build: func(s *builder) {
			for i := range 150 {
				s.created("a", uint64(i+1))
				s.op("destroy", "a", history.OK)
			}
			for i := range 500 {
				s.add(history.Op{Func: "topics", Outcome: history.OK, Out: &history.Value{Topics: ids{fmt.Sprint(i): 1}}})
			}
			s.final("n1", nil, nil)
		}},
		"topic, final read": {broken: true, build: func(s *builder) {
			for i := range 150 {
				s.created("a", uint64(i+1))
				s.op("destroy", "a", history.OK)
			}
			s.final("n1", ids{"a": 150}, nil)
		}},
		"topic, stale read of an earlier id": {broken: true, build: func(s *builder) {
			for i := range 150 {
				s.created("a", uint64(i+1))
				if i == 120 {
					s.exists("a", 3)
				}
				s.op("destroy", "a", history.OK)
			}
		}},
		"link":             {build: func(s *builder) { rounds(s, 400) }},
		"link, stale read": {broken: true, build: func(s *builder) { rounds(s, 300); s.cost("a>b", 597) }},
		"link, refused although absent": {broken: true, build: func(s *builder) {
			rounds(s, 200)
			s.op("unlink", "a>b", history.OK)
			s.refused("link", "a>b")
			rounds(s, 200)
		}},
		"link, an unknown change takes effect much later": {build: func(s *builder) {
			rounds(s, 20)
			s.linked("relink", "a>b", -5, history.Info)
			rounds(s, 300)
			s.cost("a>b", -5)
			rounds(s, 100)
		}},
		"link, an unknown change takes effect twice": {broken: true, build: func(s *builder) {
			s.linked("relink", "a>b", -5, history.Info)
			rounds(s, 20)
			s.cost("a>b", -5)
			rounds(s, 300)
			s.cost("a>b", -5)
		}},
		"link, an unknown removal explains a refused one": {build: func(s *builder) {
			s.op("unlink", "a>b", history.Info)
			rounds(s, 300)
			s.refused("unlink", "a>b")
			rounds(s, 300)
		}},
		"link, vanishes without an unlink": {broken: true, build: func(s *builder) {
			rounds(s, 300)
			s.refused("unlink", "a>b")
		}},
		"table":             {build: func(s *builder) { tables(s, 400) }},
		"table, stale read": {broken: true, build: func(s *builder) { tables(s, 300); s.table("routes", 597, 0, history.OK) }},
		"table, unknown changes that are never read": {build: func(s *builder) {
			for i := range 100 {
				s.table("load", uint64(10_000+i), 0, history.Info)
				tables(s, 5)
			}
		}},
		"table, an unknown load takes effect much later": {build: func(s *builder) {
			s.table("load", 9999, 0, history.Info)
			tables(s, 300)
			s.table("routes", 9999, 0, history.OK)
			tables(s, 100)
		}},
		"table, an unknown swap upon an unknown load": {build: func(s *builder) {
			s.table("load", 9998, 0, history.Info)
			s.table("swap", 9999, 9998, history.Info)
			tables(s, 300)
			s.table("routes", 9999, 0, history.OK)
			tables(s, 100)
		}},
		"table, swap of an outdated table": {broken: true, build: func(s *builder) { tables(s, 300); s.table("swap", 9999, 7, history.OK) }},
		"meid":                             {build: func(s *builder) { owners(s, 400) }},
		"meid, stale owner":                {broken: true, build: func(s *builder) { owners(s, 300); s.owned("owner", "4", history.OK) }},
		"meid, an unknown release takes effect much later": {build: func(s *builder) {
			s.owned("owner", "", history.OK)
			s.owned("disown", "", history.Info)
			owners(s, 300)
			s.owned("owner", "", history.OK)
		}},
		"meid, vanishes without a release": {broken: true, build: func(s *builder) { owners(s, 300); s.owned("owner", "", history.OK) }},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			wantBroken(t, check.Register(s.ops, 20*time.Second, ""), c.broken)
		})
	}
}

func TestRegisterDrawsALaterWindowThatBeginsWithARead(t *testing.T) {
	s := &builder{}
	s.table("load", 1, 0, history.OK)
	for range 250 {
		s.table("routes", 1, 0, history.OK)
	}
	s.table("routes", 2, 0, history.OK)

	wantBroken(t, check.Register(s.ops, 20*time.Second, t.TempDir()), true)
}

// A stale read is detected on either side of a window boundary, and a slow write may take effect in either window.
func TestRegisterDetectsStaleReadsAtWindowBoundaries(t *testing.T) {
	for at := 120; at < 260; at++ {
		stale, slow := &builder{}, &builder{}
		for i := range 350 {
			cost := int32(i)
			for _, s := range []*builder{stale, slow} {
				s.linked("relink", "a>b", cost, history.OK)
			}
			switch {
			case i == at:
				stale.cost("a>b", cost-1)
				slow.ops[len(slow.ops)-1].End += 200 // overlaps the next five writes, which are not read
			case i > at+5 || i < at:
				slow.cost("a>b", cost)
			}
		}
		if v := check.Register(stale.ops, 20*time.Second, ""); v.Result != check.Broken {
			t.Errorf("stale read after change %d: verdict = %s, want broken", at, v)
		}
		wantBroken(t, check.Register(slow.ops, 20*time.Second, ""), false)
	}
}

func TestRegisterCarriesInFlightWriteIntoNextWindow(t *testing.T) {
	for at := 50; at < 120; at++ {
		s := &builder{}
		for i := range 200 {
			s.linked("relink", "a>b", int32(i), history.OK)
			s.cost("a>b", int32(i))
			switch i {
			case at: // this write overlaps the next thirty operations
				s.linked("relink", "a>b", -9, history.OK)
				s.ops[len(s.ops)-1].End += 600
			case at + 10:
				s.cost("a>b", -9)
			}
		}
		wantBroken(t, check.Register(s.ops, 20*time.Second, ""), false)
	}
}

func TestRegisterWritesVisualizationOfViolation(t *testing.T) {
	s := &builder{}
	s.created("a/b", 1)
	s.exists("a/b", 0)
	dir := t.TempDir()
	wantBroken(t, check.Register(s.ops, 10*time.Second, dir), true)
	if _, err := os.Stat(filepath.Join(dir, "history-topic_a_b.html")); err != nil {
		t.Error(err)
	}
}

func TestIdentityDetectsReusedIDsAndChangedProxies(t *testing.T) {
	proxy := func(s *builder, node, text string) {
		s.add(history.Op{Func: "proxy", Key: "a", Node: node, Outcome: history.OK, Out: &history.Value{Text: text}})
	}
	for name, c := range map[string]struct {
		build   func(*builder)
		churned bool
		broken  bool
	}{
		"new ids, steady proxies": {build: func(s *builder) {
			s.created("a", 1)
			s.exists("a", 1)
			s.op("destroy", "a", history.OK)
			s.created("a", 2)
			proxy(s, "n1", "IceStorm/a.publish:tcp -h x")
			proxy(s, "n2", "IceStorm/a.publish:tcp -h x")
		}},
		"id of another topic": {broken: true, build: func(s *builder) {
			s.created("a", 1)
			s.op("destroy", "a", history.OK)
			s.created("b", 1)
		}},
		"id reused for the same name": {broken: true, build: func(s *builder) {
			s.created("a", 1)
			s.op("destroy", "a", history.OK)
			s.created("a", 1)
		}},
		"list gives an id to another name": {broken: true, build: func(s *builder) {
			s.created("a", 1)
			s.add(history.Op{Func: "topics", Outcome: history.OK, Out: &history.Value{Topics: ids{"b": 1}}})
		}},
		"proxy changes": {broken: true, build: func(s *builder) {
			proxy(s, "n1", "IceStorm/a.publish:tcp -h x")
			proxy(s, "n1", "IceStorm/a.publish:tcp -h y")
		}},
		"endpoints change with the members": {churned: true, build: func(s *builder) {
			proxy(s, "n1", "IceStorm/a.publish -t -e 1.1:tcp -h x")
			proxy(s, "n1", "IceStorm/a.publish -t -e 1.1:tcp -h y")
		}},
		"the object changes with the members": {churned: true, broken: true, build: func(s *builder) {
			proxy(s, "n1", "IceStorm/a.publish -t -e 1.1:tcp -h x")
			proxy(s, "n1", "IceStorm/b.publish -t -e 1.1:tcp -h x")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			wantBroken(t, check.Identity(s.ops, c.churned), c.broken)
		})
	}
}

func TestDigestRequiresEqualDigestsAtEqualIndex(t *testing.T) {
	digest := func(s *builder, node string, index uint64, text string) {
		s.add(history.Op{Func: "digest", Node: node, Outcome: history.OK, Out: &history.Value{Index: index, Text: text}})
	}
	good, bad, alone := &builder{}, &builder{}, &builder{}
	for _, s := range []*builder{good, bad} {
		digest(s, "n1", 5, "five")
		digest(s, "n2", 6, "six")
		digest(s, "n2", 5, "five")
	}
	digest(bad, "n3", 6, "seven")
	digest(alone, "n1", 5, "five")
	wantBroken(t, check.Digest(good.ops), false)
	wantBroken(t, check.Digest(bad.ops), true)
	wantBroken(t, check.Digest(alone.ops), true)
}
