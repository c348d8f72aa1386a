package nemesis_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

var sites = nemesis.Cluster{Names: strings.Fields("n1 n2 n3 w1 w2 w3"), Voters: 3, Far: 3}

// A cluster finds the other only if it has had 10 s to learn the present address of one node.
func TestRandomFaultsNeverHideAClusterFromTheOther(t *testing.T) {
	texts := map[string]bool{}
	for seed := range uint64(50) {
		moved := map[int]time.Duration{}
		for _, s := range sites.Schedule(seed, nemesis.SiteKinds, 10*time.Minute) {
			texts[s.Text] = true
			if s.Kind != schedule.Move && s.Exit != schedule.Renew {
				continue
			}
			for _, node := range s.Victims {
				moved[node] = s.End()
			}
			for _, site := range [][]int{{1, 2, 3}, {4, 5, 6}} {
				if !slices.ContainsFunc(site, func(n int) bool { return moved[n] == 0 || moved[n]+10*second <= s.At }) {
					t.Errorf("seed %d: %s takes the last known address", seed, s)
				}
			}
		}
	}
	for _, want := range []string{"stop east", "kill west", "oneway west east", "oneway east west", "partition west",
		"renew n1", "renew w3", "empty w1", "move w2", "power w1", "leave leader"} {
		if !texts[want] {
			t.Errorf("no schedule has %q", want)
		}
	}
}

type twoSites struct{ *recorder }

func (twoSites) Names() []string { return sites.Names }

func TestFaultRecordsWhetherItHitsOnlyThePathBetweenClusters(t *testing.T) {
	for text, want := range map[string][2]bool{
		"partition west": {true, true}, "partition east west": {true, true}, "oneway west east": {true, true},
		"oneway w1 east": {true, false}, "loss east west 5": {true, false},
		"partition w1": {}, "partition all": {}, "oneway w1 w2": {}, "kill west": {},
	} {
		s, err := sites.Parse(strings.Fields(text))
		if err != nil {
			t.Fatal(err)
		}
		n := nemesis.Nemesis{Lab: twoSites{&recorder{}}, Far: sites.Names[3:], Log: newLog(t),
			Leader: func() string { return "n2" }}
		outcome, err := n.Play(t.Context(), []schedule.Step{s}, nil, 0)
		if f := outcome.Faults[0]; err != nil || [2]bool{f.Between, f.Severs} != want {
			t.Errorf("%s: between = %t, severs = %t, %v; want %v", text, f.Between, f.Severs, err, want)
		}
	}
}
