package subject_test

import (
	"testing"

	"floe/topics/subject"
)

func TestOnlyAWildcardWithinAPartGetsAWarning(t *testing.T) {
	for pattern, want := range map[string]bool{"robot/*": true, "a.b>": true, "robot.*": false, ">": false, "robot/Laser": false} {
		if got := subject.FalseWildcardWarning(pattern); (got != "") != want {
			t.Errorf("%s: the warning is %q", pattern, got)
		}
	}
}
