package main

import (
	"errors"
	"strings"
	"testing"
	"time"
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

func TestOutageTableShowsMediansTotalsAndVerdict(t *testing.T) {
	at := func(seconds, lost float64) sample {
		return sample{outageSeconds: seconds, outageLost: lost, outageGap: 1000}
	}
	text := (&options{outageCap: time.Minute}).outageTable([]result{
		{row: row{name: "leader killed"}, samples: [2][]sample{{at(3, 0), at(1, 1), at(1.5, 2)}, {at(60, 4)}}},
		{row: row{name: "cold start"}, samples: [2][]sample{{{outageSeconds: 2}}, {{outageSeconds: 4}}}},
	})
	for _, want := range []string{
		"| leader killed | 1.50 s : > 60 s | < 0.025 | 3 : 4 | 0 : 0 | 1000 : 1000 | 3 : 1 | reached |",
		"| cold start | 2.00 s : 4.00 s | 0.5 | - | - | - | 1 : 1 | NOT reached |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no line %q in\n%s", want, text)
		}
	}
}

func TestOutageSkipsIceStormRoundsAfterCap(t *testing.T) {
	b := &bench{sides: [2]system{{name: "floe"}, {name: "IceStorm"}}}
	if _, err := (&fault{peerCapped: true}).run(t.Context(), b, b.sides[1]); !errors.Is(err, errSkipRound) {
		t.Errorf("err = %v, want errSkipRound", err)
	}
}
