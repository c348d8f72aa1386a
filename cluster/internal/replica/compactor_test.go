package replica

import (
	"testing"
	"time"
)

func TestSnapshotIsDueByBytesOrReplayTime(t *testing.T) {
	const mib, plenty = 1 << 20, 1 << 40
	for name, tc := range map[string]struct {
		policy    policy
		wait, due cost
	}{
		"small state":    {policy{freeBytes: plenty}, cost{bytes: mib}, cost{bytes: 2 * mib}},
		"large state":    {policy{snapshotBytes: 50 * mib, freeBytes: plenty}, cost{bytes: 49 * mib}, cost{bytes: 50 * mib}},
		"little space":   {policy{freeBytes: 4 * mib}, cost{bytes: mib / 4}, cost{bytes: mib / 2}},
		"no space":       {policy{snapshotBytes: 4 * mib, freeBytes: -1}, cost{bytes: mib / 2}, cost{bytes: mib}},
		"costly entries": {policy{freeBytes: plenty}, cost{work: time.Second / 2}, cost{work: time.Second}},
		"slow snapshots": {policy{snapshotTime: time.Second, freeBytes: plenty}, cost{work: 3 * time.Second}, cost{work: 4 * time.Second}},
	} {
		if early, due := tc.policy.due(tc.wait), tc.policy.due(tc.due); early || !due {
			t.Errorf("%s: due is %v at %+v and %v at %+v", name, early, tc.wait, due, tc.due)
		}
	}
}
