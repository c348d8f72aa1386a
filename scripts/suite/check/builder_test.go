package check_test

import (
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/nemesis"
)

// builder builds a history for a test. By default each operation takes 10 ns and starts after the previous one ends.
type builder struct {
	now int64
	ops []history.Op
}

func (s *builder) add(o history.Op) *history.Op {
	o.ID = uint64(len(s.ops) + 1)
	o.Start, o.End = s.now, s.now+10
	if o.Node == "" {
		o.Node = "n1"
	}
	for _, v := range []**history.Value{&o.In, &o.Out} {
		if *v == nil {
			*v = &history.Value{}
		}
	}
	if o.Outcome == history.Info {
		o.End = history.Never
	}
	s.now += 20
	s.ops = append(s.ops, o)
	return &s.ops[len(s.ops)-1]
}

func (s *builder) op(function, key string, outcome history.Type) *history.Op {
	return s.add(history.Op{Func: function, Key: key, Outcome: outcome})
}

func (s *builder) created(name string, id uint64) {
	s.add(history.Op{Func: "create", Key: name, Outcome: history.OK, Out: &history.Value{ID: id}})
}

func (s *builder) refused(function, key string) {
	s.add(history.Op{Func: function, Key: key, Outcome: history.OK, Out: &history.Value{Refused: true}})
}

func (s *builder) linked(function, key string, cost int32, outcome history.Type) {
	s.add(history.Op{Func: function, Key: key, Outcome: outcome, In: &history.Value{Cost: cost}})
}

func (s *builder) exists(name string, id uint64) {
	s.add(history.Op{Func: "exists", Key: name, Outcome: history.OK, Out: &history.Value{ID: id, Absent: id == 0}})
}

func (s *builder) cost(key string, cost int32) {
	s.add(history.Op{Func: "cost", Key: key, Outcome: history.OK, Out: &history.Value{Cost: cost}})
}

func (s *builder) table(function string, number, was uint64, outcome history.Type) {
	o := history.Op{Func: function, Key: "routes", Outcome: outcome, In: &history.Value{Table: number, Was: was}}
	if function == "routes" {
		o.In, o.Out = nil, &history.Value{Table: number}
	}
	s.add(o)
}

// owned adds an operation on the MEID "m". An empty owner means that the MEID is absent.
func (s *builder) owned(function, owner string, outcome history.Type) {
	v := &history.Value{Owner: owner, Absent: owner == ""}
	o := history.Op{Func: function, Key: "m", Outcome: outcome, In: v}
	if function == "owner" {
		o.In, o.Out = nil, v
	}
	s.add(o)
}

func (s *builder) final(node string, topics map[string]uint64, links map[string]int32) {
	s.add(history.Op{Func: "final", Node: node, Outcome: history.OK, Out: &history.Value{Topics: topics, Links: links}})
}

// wantBroken fails the test unless v is broken exactly when broken is true.
func wantBroken(t *testing.T, v check.Verdict, broken bool) {
	t.Helper()
	if (v.Result == check.Broken) != broken {
		t.Errorf("broken = %v, want %v: %s", v.Result == check.Broken, broken, v)
	}
}

// defined gives a fault the effect that its definition states.
func defined(f check.Fault) check.Fault { return nemesis.WithEffects(f)[0] }
