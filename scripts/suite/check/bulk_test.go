package check_test

import (
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestBulkDetectsLostOrPartialChange(t *testing.T) {
	for name, c := range map[string]struct {
		halves [2]int32
		broken bool
	}{
		"last is lost":    {[2]int32{1, 1}, true},
		"last":            {[2]int32{2, 2}, false},
		"unknown outcome": {[2]int32{3, 3}, false},
		"failed":          {[2]int32{4, 4}, true},
		"half applied":    {[2]int32{2, 3}, true},
	} {
		t.Run(name, func(t *testing.T) {
			var s builder
			for i, outcome := range []history.Type{history.OK, history.OK, history.Info, history.Fail} {
				s.linked("bulk", "", int32(i+1), outcome)
			}
			links := map[string]int32{}
			for from := range check.BulkTopics {
				for to := range check.BulkTopics {
					links[check.BulkTopic(from)+">"+check.BulkTopic(to)] = c.halves[to%2]
				}
			}
			s.final("n1", nil, links)
			wantBroken(t, check.Bulk(s.ops), c.broken)
		})
	}
}

func TestSlowLinksRequiresChangeBeforeLimitIsLifted(t *testing.T) {
	for _, c := range []struct {
		arrives, lifted time.Duration
		want            check.Result
	}{
		{6 * time.Second, 17 * time.Second, check.Kept},
		{18 * time.Second, 17 * time.Second, check.Broken},
		{9 * time.Second, 8 * time.Second, check.NotTested},
	} {
		var s builder
		s.add(history.Op{Func: "bulk", Outcome: history.OK, Out: &history.Value{Index: 7}, Ended: 10})
		s.now = int64(c.arrives)
		s.add(history.Op{Func: "digest", Node: "n2", Outcome: history.OK, Out: &history.Value{Index: 7}})
		f := defined(check.Fault{Kind: "bandwidth", Nodes: []string{"n2"}, Mbit: 4, End: int64(c.lifted), Held: check.Span{End: int64(c.lifted)}})
		if v := check.SlowLinks(s.ops, []check.Fault{f}); v.Result != c.want {
			t.Errorf("%+v: verdict = %s, want %s", c, v, c.want)
		}
	}
}
