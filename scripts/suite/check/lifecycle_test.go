package check_test

import (
	"strings"
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

func TestStopsAndBootstrapReportFailedOperations(t *testing.T) {
	var s builder
	s.op("stop", "n1", history.OK)
	s.op("failover", "", history.Fail)
	wantBroken(t, check.Stops(s.ops), false)
	wantBroken(t, check.Bootstrap(s.ops), true)
	s.op("stop", "n1", history.Fail)
	wantBroken(t, check.Stops(s.ops), true)
}

func TestCorruptFilesRequiresStartOrErrorNamingFile(t *testing.T) {
	const what = "byte 7 of /lab/n2/data/raft.db"
	for name, c := range map[string]struct {
		damage *check.Damage
		broken bool
		counts string
	}{
		"none":                           {nil, false, "0 files corrupted: 0 nodes started, 0 exited"},
		"served":                         {&check.Damage{What: what, Started: true}, false, "1 files corrupted: 1 nodes started, 0 exited"},
		"named":                          {&check.Damage{What: what, Output: "error: /lab/n2/data/raft.db: checksum of entry 5 is wrong"}, false, "1 files corrupted: 0 nodes started, 1 exited"},
		"directory named":                {&check.Damage{What: what, Output: "error: the data in /lab/n2/data is damaged"}, false, "1 files corrupted: 0 nodes started, 1 exited"},
		"hung":                           {&check.Damage{What: what}, true, "1 files corrupted"},
		"not named":                      {&check.Damage{What: what, Output: "error: something is wrong"}, true, "1 files corrupted"},
		"panic trace":                    {&check.Damage{What: what, Output: "panic: /lab/n2/data/raft.db\n\ngoroutine 1 [running]:"}, true, "1 files corrupted"},
		"error quotes a library panic":   {&check.Damage{What: what, Output: "error: /lab/n2/data/raft.db is damaged: panic: page 5 in goroutine 7"}, false, "1 files corrupted: 0 nodes started, 1 exited"},
		"a fatal error":                  {&check.Damage{What: what, Output: "starting\nfatal error: fault\n/lab/n2/data/raft.db"}, true, "1 files corrupted"},
		"named only in the startup line": {&check.Damage{What: what, Output: "data in /lab/n2/data\nerror: something is wrong"}, true, "1 files corrupted"},
		"truncated trace":                {&check.Damage{What: what, Output: "goroutine 1 [running]:\n/lab/n2/data/raft.db"}, true, "1 files corrupted"},
	} {
		t.Run(name, func(t *testing.T) {
			v := check.CorruptFiles([]check.Fault{{Kind: "kill"}, defined(check.Fault{Kind: "damage", Nodes: []string{"n2"}, Damage: c.damage})})
			wantBroken(t, v, c.broken)
			if !strings.HasPrefix(v.Checked, c.counts) {
				t.Errorf("Checked = %q, want %q", v.Checked, c.counts)
			}
		})
	}
}
