package replica

import (
	"strings"
	"testing"

	"floe/fsm"
)

func TestStateCountsAsWrongOnlyIfAMajorityOfVotersDisagrees(t *testing.T) {
	ours, theirs := []Mark{{256, "a"}, {300, "b"}}, []Mark{{256, "x"}, {300, "y"}}
	for name, tc := range map[string]struct {
		voters       string
		others       map[string][]Mark
		wrong, right bool
	}{
		"two of three against":      {"n1 n2 n3", map[string][]Mark{"n2": theirs, "n3": theirs}, true, false},
		"against at an older index": {"n1 n2 n3", map[string][]Mark{"n2": theirs, "n3": theirs[:1]}, true, false},
		"two of three for":          {"n1 n2 n3", map[string][]Mark{"n2": theirs, "n3": ours}, false, true},
		"a voter and a non-voter":   {"n1 n2 n3", map[string][]Mark{"n2": theirs, "n4": theirs}, false, false},
		"a tie":                     {"n1 n2", map[string][]Mark{"n2": theirs}, false, false},
		"this node has no vote":     {"n2", map[string][]Mark{"n2": theirs, "n3": ours}, true, false},
	} {
		if d := Differs(ours, tc.others, "n1", strings.Fields(tc.voters)); d == nil || d.Wrong != tc.wrong || d.right != tc.right {
			t.Errorf("%s: %v", name, d)
		}
	}
}

func TestSetCurrentDefersTheDigest(t *testing.T) {
	v := *fsm.New(fsm.Config{}).View()
	v.Index, v.Apps = 7, make([]fsm.App, 1000)
	var m Marks
	if allocs := testing.AllocsPerRun(3, func() { m.SetCurrent(&v) }); allocs > 10 {
		t.Errorf("SetCurrent made %.0f allocations for %d RMR applications, want only a few", allocs, len(v.Apps))
	}
	if got, want := m.List(), (Mark{7, v.Digest().String()}); len(got) != 1 || got[0] != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
