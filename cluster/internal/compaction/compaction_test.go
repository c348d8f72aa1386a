package compaction

import (
	"testing"
	"time"
)

func TestDue(t *testing.T) {
	const mib, plenty = 1 << 20, 1 << 40
	for name, tc := range map[string]struct {
		policy    Policy
		wait, due Cost
	}{
		"small state":    {Policy{FreeBytes: plenty}, Cost{Bytes: mib}, Cost{Bytes: 2 * mib}},
		"large state":    {Policy{SnapshotBytes: 50 * mib, FreeBytes: plenty}, Cost{Bytes: 49 * mib}, Cost{Bytes: 50 * mib}},
		"little space":   {Policy{FreeBytes: 4 * mib}, Cost{Bytes: mib / 4}, Cost{Bytes: mib / 2}},
		"no space":       {Policy{SnapshotBytes: 4 * mib, FreeBytes: -1}, Cost{Bytes: mib / 2}, Cost{Bytes: mib}},
		"costly entries": {Policy{FreeBytes: plenty}, Cost{Work: time.Second / 2}, Cost{Work: time.Second}},
		"slow snapshots": {Policy{SnapshotTime: time.Second, FreeBytes: plenty}, Cost{Work: 3 * time.Second}, Cost{Work: 4 * time.Second}},
	} {
		if early, due := tc.policy.Due(tc.wait), tc.policy.Due(tc.due); early || !due {
			t.Errorf("%s: due is %v at %+v and %v at %+v", name, early, tc.wait, due, tc.due)
		}
	}
}
