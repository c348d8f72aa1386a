package check_test

import (
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestWatchesNeedEachChangeOnceAndInOrder(t *testing.T) {
	for name, c := range map[string]struct {
		watched []uint64
		want    check.Result
	}{
		"complete":          {[]uint64{4, 6}, check.Kept},
		"first skipped":     {[]uint64{6}, check.Broken},
		"last skipped":      {[]uint64{4}, check.Broken},
		"repeated":          {[]uint64{4, 4, 6}, check.Broken},
		"resumed too early": {[]uint64{2, 4, 6}, check.Broken},
		"reordered":         {[]uint64{6, 4}, check.Broken},
	} {
		watch := history.Op{Func: check.WatchOp, Outcome: history.OK, In: &history.Value{Index: 2},
			Out: &history.Value{Index: 6, Watched: c.watched, Listed: []uint64{2, 4, 6, 8}}}
		if v := check.Watches([]history.Op{watch}); v.Result != c.want {
			t.Errorf("%s: got %v, want %s", name, v, c.want)
		}
	}
}
