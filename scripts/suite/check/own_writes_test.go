package check_test

import (
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestOwnWritesDetectsReadThatMissesOwnChange(t *testing.T) {
	created := func(s *builder, index uint64) {
		s.add(history.Op{Func: "create", Process: "p", Key: "a", Outcome: history.OK, Out: &history.Value{ID: 4, Index: index}})
	}
	removed := func(s *builder, index uint64) {
		s.add(history.Op{Func: "destroy", Process: "p", Key: "a", Outcome: history.OK, Out: &history.Value{Index: index}})
	}
	after := func(s *builder, process, node string, minIndex, index, id uint64) {
		s.add(history.Op{Func: "after", Process: process, Node: node, Key: "a", Outcome: history.OK,
			In: &history.Value{Index: minIndex}, Out: &history.Value{ID: id, Absent: id == 0, Index: index}})
	}
	for name, c := range map[string]struct {
		broken  bool
		checked string
		build   func(*builder)
	}{
		"kept": {checked: "1 reads at the node that served the change, 1 at others, 0 failed", build: func(s *builder) {
			created(s, 5)
			after(s, "p", "n2", 5, 6, 4)
			removed(s, 7)
			after(s, "p", "n1", 7, 7, 0)
		}},
		"lagging node fails the read": {checked: "0 reads at the node that served the change, 0 at others, 1 failed", build: func(s *builder) {
			created(s, 5)
			s.add(history.Op{Func: "after", Process: "p", Node: "n2", Key: "a", Outcome: history.Fail, In: &history.Value{Index: 5}})
		}},
		"another client": {build: func(s *builder) {
			created(s, 5)
			after(s, "q", "n2", 5, 6, 0)
		}},
		"read passes an older index": {build: func(s *builder) {
			created(s, 5)
			after(s, "p", "n2", 4, 4, 0)
		}},
		"removal with unknown outcome": {build: func(s *builder) {
			created(s, 5)
			s.add(history.Op{Func: "destroy", Process: "p", Key: "a", Outcome: history.Info})
			after(s, "p", "n2", 5, 6, 0)
		}},
		"a removal that failed": {broken: true, build: func(s *builder) {
			created(s, 5)
			s.add(history.Op{Func: "destroy", Process: "p", Key: "a", Outcome: history.Fail})
			after(s, "p", "n2", 5, 6, 0)
		}},
		"created topic is missing": {broken: true, build: func(s *builder) {
			created(s, 5)
			after(s, "p", "n2", 5, 5, 0)
		}},
		"another topic": {broken: true, build: func(s *builder) {
			created(s, 5)
			after(s, "p", "n2", 5, 5, 3)
		}},
		"destroyed topic is present": {broken: true, build: func(s *builder) {
			created(s, 5)
			removed(s, 6)
			after(s, "p", "n2", 6, 6, 4)
		}},
		"served below the requested index": {broken: true, build: func(s *builder) {
			created(s, 5)
			after(s, "p", "n2", 5, 4, 4)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &builder{}
			c.build(s)
			v := check.OwnWrites(s.ops)
			wantBroken(t, v, c.broken)
			if c.checked != "" && v.Checked != c.checked {
				t.Errorf("Checked = %q, want %q", v.Checked, c.checked)
			}
		})
	}
}
