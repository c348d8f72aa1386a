package main

import (
	"slices"
	"strings"
	"testing"

	"floe/scripts/suite/check"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/workload"
)

func TestObstacleIsFoundOnlyIfNoMachineCouldMeetTheExpectation(t *testing.T) {
	for text, want := range map[string]string{
		"1s expect changes within 5s":                                          "",
		"1s kill n1; 1s expect changes within 5s":                              "",
		"1s kill n1; 1s expect ready within 5s":                                "n1 is down",
		"1s leave n1; 1s expect events at n1 within 5s":                        "n1 is down",
		"1s remove n1; 1s expect events at n1 within 5s":                       "",
		"1s remove n1; 1s expect changes at n1 within 5s":                      "n1 reaches no majority",
		"1s kill n1 n2; 1s expect changes within 5s":                           "n3 reaches no majority",
		"1s kill n1 n2; 1s expect messages within 5s":                          "",
		"1s kill n1 n2; 1s expect messages at all within 5s":                   "n1 is down",
		"1s kill n2 n3; 1s expect events within 5s":                            "",
		"1s kill n2; 1s pause n3 for 5s; 1s expect changes within 5s":          "n1 reaches no majority",
		"1s kill n2 n3 for 4s; 1s expect changes within 5s":                    "",
		"1s expect changes within 5s; 2s kill n2 n3":                           "",
		"1s expect changes for 5s; 2s kill n2 n3 for 2s":                       "n1 reaches no majority",
		"1s expect changes for 5s; 2s pause n2 n3 for 1s":                      "",
		"1s expect changes for 5s; 6s kill n2 n3":                              "",
		"1s kill n2 n3 for 2s; 4s expect changes for 5s":                       "",
		"1s leave n3; 1s kill n2; 1s expect leader within 5s":                  "n1 reaches no majority",
		"1s leave n3; 1s leave n2; 1s expect leader within 5s":                 "",
		"1s partition n1; 1s expect changes within 5s":                         "",
		"1s partition n1; 1s expect changes at n1 within 5s":                   "n1 reaches no majority",
		"1s partition n1 for 1s; 1s expect changes at n1 within 5s":            "",
		"1s partition n1 n2; 1s expect changes at n1 within 5s":                "",
		"1s partition all; 1s expect changes within 5s":                        "n1 reaches no majority",
		"1s expect 2 voters within 5s":                                         "no step leads to 2 voters",
		"1s expect 4 voters within 5s":                                         "no step leads to 4 voters",
		"workload members; 1s expect 4 voters within 5s":                       "",
		"1s leave n3; 1s expect 2 voters within 5s":                            "",
		"1s leave n3; 1s expect 3 voters within 5s":                            "no step leads to 3 voters",
		"1s leave n3 for 1s; 1s expect 3 voters within 5s":                     "",
		"1s leave n3 for 1s; 3s expect 2 voters within 5s":                     "no step leads to 2 voters",
		"1s wipe n3; 1s expect 3 voters within 5s":                             "",
		"1s kill n1; 1s expect new leader within 5s":                           "",
		"1s kill n2; 1s expect new leader within 5s":                           "no fault affects the leader",
		"workload federation; 1s partition west; 1s expect links within 5s":    "the clusters are cut off from each other",
		"workload federation; 1s partition west; 1s expect ready within 5s":    "",
		"workload federation; 1s kill w2 w3; 1s expect leader at w1 within 5s": "w1 reaches no majority",
	} {
		o, err := parseOptions([]string{"--plan", "--scenario", writeScenario(t, strings.ReplaceAll(text, "; ", "\n"))})
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		names := append(nodeNames(o.Nodes), o.farNames()...)
		var faults []check.Fault
		for _, s := range o.plan().Steps {
			held := check.Span{Start: int64(s.At), End: int64(s.End())}
			f := check.Fault{Kind: string(s.Kind), Verb: s.Verb, Apart: s.Apart, Start: held.Start, End: held.End, Held: held,
				Severs: s.Text == "partition west"}
			for _, v := range s.Victims {
				f.Nodes = append(f.Nodes, names[v-1])
			}
			faults = append(faults, f)
		}
		e := o.plan().Expectations[0]
		x := trial{run: &run{options: o, runInfo: runInfo{options: o}}, Expectation: e, start: int64(e.At),
			formerLeader: "n1", leaderStayed: true}
		for i, name := range names {
			if e.Nodes == nil || slices.Contains(e.Nodes, i+1) {
				x.nodes = append(x.nodes, workload.Node{Name: name})
			}
		}
		if got := x.obstacle(nemesis.WithEffects(faults...)); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
