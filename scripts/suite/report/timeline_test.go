package report_test

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/report"
)

func TestTimelineCountsOutcomesPerSecondAndRendersValidSVG(t *testing.T) {
	second := int64(time.Second)
	op := func(outcome history.Type, ended int64) history.Op {
		return history.Op{Func: "create", Outcome: outcome, Out: &history.Value{}, Ended: ended}
	}
	ops := []history.Op{op(history.OK, 1), op(history.OK, 2*second), op(history.Fail, 2*second+1), op(history.Info, 2*second+2), op(history.Info, history.Never)}
	for i, leader := range []string{"<n1>", "<n1>", "", "n2"} {
		at := int64(i) * second / 2
		ops = append(ops, history.Op{Func: "digest", Node: "<n1>", Outcome: history.OK, Start: at, Ended: at + 1,
			Out: &history.Value{Owner: leader}})
	}
	events := []history.Event{{Type: history.Note, Func: "leader", Time: second}}
	line := report.MakeTimeline(ops, events, []int{1})
	want := []report.Second{{Acknowledged: 1, Delivered: 1, P50: 1, P99: 1}, {},
		{Acknowledged: 1, Failed: 1, Unknown: 1, P50: 2 * time.Second, P99: 2 * time.Second}}
	if len(line.Seconds) != 3 || line.Seconds[0] != want[0] || line.Seconds[1] != want[1] || line.Seconds[2] != want[2] || len(line.Leaders) != 1 {
		t.Errorf("timeline = %+v, want seconds %+v and one leader", line, want)
	}
	picture := line.SVG(report.Phone, []check.Fault{{Kind: "kill", Nodes: []string{"n1"}, Start: second, End: 2 * second}}, nil)
	for _, part := range []string{"kill n1, 1.0 to 2.0 s", "&lt;n1&gt;: leader, 0.0 to 1.0 s",
		"&lt;n1&gt;: knows no leader, 1.0 to 1.5 s", "no change was acknowledged, 1.0 to 2.0 s", "p99"} {
		if !strings.Contains(picture, part) {
			t.Errorf("the SVG does not contain %q", part)
		}
	}
	for d := xml.NewDecoder(strings.NewReader(picture)); ; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
}
