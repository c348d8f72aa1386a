package check_test

import (
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestRecordsAllowOnlyValuesThatChangesExplain(t *testing.T) {
	set := func(value string, start, end int64) history.Op {
		return history.Op{Func: check.SetRecordOp, Key: "east/link", Start: start, End: end,
			In: &history.Value{Records: map[string]string{"a": value}}}
	}
	loss := func(site string) []check.ProgramRecord {
		return []check.ProgramRecord{{Kind: check.ChangesLost, Site: site, Span: check.Span{Start: 3, End: 8}}}
	}

	for name, c := range map[string]struct {
		second history.Op
		losses []check.ProgramRecord
		found  string
		want   check.Result
	}{
		"changed":              {second: set("2", 4, 5), found: "2", want: check.Kept},
		"change lost":          {second: set("2", 4, 5), found: "1", want: check.Broken},
		"removed":              {second: set("", 4, 5), want: check.Kept},
		"removal lost":         {second: set("", 4, 5), found: "1", want: check.Broken},
		"concurrent":           {second: set("2", 9, 11), found: "1", want: check.Kept},
		"unknown outcome":      {second: set("2", 4, history.Never), found: "2", want: check.Kept},
		"not yet requested":    {second: set("2", 13, 14), found: "2", want: check.Broken},
		"newer than backup":    {second: set("2", 4, 5), losses: loss("east"), found: "1", want: check.Kept},
		"missing from backup":  {second: set("2", 4, 5), losses: loss("east"), want: check.Broken},
		"other site's restore": {second: set("2", 4, 5), losses: loss("west"), found: "1", want: check.Broken},
	} {
		list := history.Op{Func: check.ListRecordsOp, Key: "east/link", Outcome: history.OK, Start: 10, End: 12,
			In: &history.Value{}, Out: &history.Value{Records: map[string]string{"a": c.found}}}
		if v := check.Records([]history.Op{set("1", 1, 2), c.second, list}, c.losses); v.Result != c.want {
			t.Errorf("%s: got %v, want %s", name, v, c.want)
		}
	}
}
