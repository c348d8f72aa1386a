package main

import (
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/nemesis"
)

func TestStepsCountAsFaultsIfANodeMayRunAnOlderRelease(t *testing.T) {
	for name, c := range map[string]struct {
		info runInfo
		want bool
	}{
		"one release":      {runInfo{}, true},
		"--other-binary":   {runInfo{Versions: map[string]string{otherRelease: "v0.13.0"}}, false},
		"a user's cluster": {runInfo{External: true}, false},
	} {
		c.info.Faults = nemesis.WithEffects(check.Fault{Kind: "kill", Verb: "stop", Nodes: []string{"n1"}})
		if got := c.info.markedFaults()[0].Planned; got != c.want {
			t.Errorf("%s: planned = %v, want %v", name, got, c.want)
		}
	}
}
