package main

import (
	"context"
	"strings"
	"testing"
)

// replicaOutput is the shortened output of icestormadmin 3.7's "replica" command for a healthy cluster.
const replicaOutput = `replica count: 3
0: id:         0
0: coord:      2
0: state:      normal
1: id:         1
1: coord:      2
1: state:      normal
2: id:         2
2: coord:      2
2: state:      normal
2: group:      0,1
`

func TestCoordinatorRequiresAllReplicasToAgree(t *testing.T) {
	if got, err := coordinator(replicaOutput, 3); err != nil || got != 2 {
		t.Errorf("got %d, %v, want 2", got, err)
	}
	for what, text := range map[string]string{
		"one in an election":    strings.Replace(replicaOutput, "1: state:      normal", "1: state:      election", 1),
		"two coordinators":      strings.Replace(replicaOutput, "0: coord:      2", "0: coord:      0", 1),
		"one unreachable":       strings.Replace(replicaOutput, "0: coord:      2\n0: state:      normal", "0: unreachable", 1),
		"empty output":          "",
		"no replication at all": "This topic is not replicated.",
	} {
		if got, err := coordinator(text, 3); err == nil {
			t.Errorf("%s: got %d, want an error", what, got)
		}
	}
}

// givesUp is a runner whose second side reaches --cap.
type givesUp struct{}

func (givesUp) run(_ context.Context, _ *bench, kind system) (sample, error) {
	if kind.name == "floe" {
		return sample{outageSeconds: 1.5}, nil
	}
	return sample{outageSeconds: 15, outageCapped: 1}, nil
}

func TestCappedOutageRunsOnceAndShowsAsBound(t *testing.T) {
	b := &bench{options: options{rounds: 3}, sides: [2]system{{name: "floe"}, {name: "IceStorm"}}}
	got := b.runRow(t.Context(), row{runner: givesUp{}})
	if len(got.samples[0]) != 3 || len(got.samples[1]) != 1 {
		t.Errorf("samples = %v, want three of floe and one of IceStorm", got.samples)
	}
	if value, ratio := got.valueText(1, outageSeconds),
		got.ratioText(outageSeconds); value != "over 15" || ratio != "at most 0.10" {
		t.Errorf("got %q and %q, want over 15 and at most 0.10", value, ratio)
	}
}
