package schedule_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/schedule"
)

func cluster(nodes int) nemesis.Cluster {
	return nemesis.Cluster{Names: strings.Fields("n1 n2 n3 n4 n5")[:nodes], Voters: nodes}
}

func alone(k schedule.Kind) bool { return nemesis.Of(k).Mode != nemesis.Overlapping }

// A seed must give the same schedule on every machine and in every release, so that old runs can be repeated.
func TestScheduleIsAFunctionOfTheSeed(t *testing.T) {
	for _, c := range []struct {
		kinds  string
		length time.Duration
		golden string
	}{
		{"kill,pause,partition,oneway", 30 * time.Second, goldenFour},
		{"kill,pause,partition,oneway,bridge,delay,loss,corrupt,power,diskfull,diskhang,clock,churn,diskerror,diskslow,damage,move", 2 * time.Minute, goldenMost},
		{"drift", 20 * time.Second, goldenDrift},
	} {
		kinds, err := nemesis.ParseKinds(c.kinds)
		if err != nil {
			t.Fatal(err)
		}
		first := cluster(3).Schedule(7, kinds, c.length)
		if d := cmp.Diff(cluster(3).Schedule(7, kinds, c.length), first); d != "" {
			t.Errorf("%s: a second draw differs (-got +want):\n%s", c.kinds, d)
		}
		var got []string
		for _, s := range first {
			got = append(got, s.String())
		}
		want := strings.Split(strings.Trim(c.golden, "\n"), "\n")
		if d := cmp.Diff(got, want); d != "" {
			t.Errorf("%s: seed 7 (-got +want):\n%s", c.kinds, d)
		}
		if cmp.Equal(cluster(3).Schedule(8, kinds, c.length), first) {
			t.Errorf("%s: seeds 7 and 8 give the same schedule", c.kinds)
		}
	}
}

func TestPlotsFollowEachOtherAndEndWithinTheSchedule(t *testing.T) {
	source := schedule.Source{Plot: func(schedule.Dice) ([]schedule.Step, time.Duration) {
		return []schedule.Step{{At: time.Second}}, 5 * time.Second
	}}
	both := []schedule.Step{{Number: 1, At: 3 * time.Second}, {Number: 2, At: 10 * time.Second}}
	for length, want := range map[time.Duration][]schedule.Step{13 * time.Second: both[:1], 14 * time.Second: both} {
		if d := cmp.Diff(schedule.Make(1, 3, []schedule.Source{source}, length), want); d != "" {
			t.Errorf("%s (-got +want):\n%s", length, d)
		}
	}
}

func TestEveryExitButRemoveEndsTheProcess(t *testing.T) {
	for exit, want := range map[schedule.Exit]bool{"": false, schedule.Remove: false, schedule.Leave: true,
		schedule.Replace: true, schedule.Renew: true, schedule.Wipe: true} {
		if exit.EndsProcess() != want {
			t.Errorf("%q: got %t", exit, !want)
		}
	}
}

func TestSchedulesStayWithinTimeAndNodeLimits(t *testing.T) {
	seen := map[schedule.Kind]int{}
	for seed := range uint64(750) {
		for _, nodes := range []int{3, 5} {
			steps := cluster(nodes).Schedule(seed, nemesis.Kinds(), time.Minute)
			if len(steps) < 4 && !slices.ContainsFunc(steps, func(s schedule.Step) bool {
				return s.Kind == schedule.Bandwidth || nemesis.Of(s.Kind).Mode == nemesis.Sequence
			}) {
				t.Errorf("seed %d: only %d steps in a minute", seed, len(steps))
			}
			for i, s := range steps {
				for _, before := range steps[:i] {
					if (alone(s.Kind) || alone(before.Kind)) && before.End() > s.At {
						t.Errorf("seed %d: %s overlaps %s", seed, s, before)
					}
				}
				for _, other := range steps {
					crosses := other.Spans(s.At, 0) || other.Spans(s.End(), 0)
					if nemesis.Of(s.Kind).ChangesMembers && crosses {
						t.Errorf("seed %d: %s may find no quorum because of %s", seed, s, other)
					}
				}
				seen[s.Kind]++
				checkStep(t, seed, nodes, s)
			}
		}
	}
	for _, k := range nemesis.Kinds() {
		if seen[k] < 200 && k != schedule.Bootstrap {
			t.Errorf("%s came %d times in 1500 schedules", k, seen[k])
		}
	}
}

func checkStep(t *testing.T, seed uint64, nodes int, s schedule.Step) {
	t.Helper()
	where := fmt.Sprintf("seed %d, %d nodes: %s", seed, nodes, s)
	if s.At < time.Second || s.End() > time.Minute || s.Length <= 0 {
		t.Errorf("%s: outside the allowed time", where)
	}
	if len(s.Victims) == 0 || len(s.Victims) > nodes {
		t.Errorf("%s: %d victims", where, len(s.Victims))
	}
	if !slices.IsSorted(s.Victims) || len(slices.Compact(slices.Clone(s.Victims))) != len(s.Victims) {
		t.Errorf("%s: the victims are not sorted and unique", where)
	}
	if slices.Contains([]schedule.Kind{schedule.Bridge, schedule.Churn, schedule.Damage}, s.Kind) && len(s.Victims) != 1 {
		t.Errorf("%s: more than one victim", where)
	}
	for _, v := range s.Victims {
		if v < schedule.Follower || v > nodes {
			t.Errorf("%s: no node n%d", where, v)
		}
	}
}

// The victims must be a minority of numbered nodes, so that the checks know which nodes form the majority.
func TestLastingFaultLeavesAMajority(t *testing.T) {
	seen := map[schedule.Kind]int{}
	for seed := range uint64(1000) {
		for _, nodes := range []int{3, 5} {
			s, ok := cluster(nodes).Lasting(seed, nemesis.Kinds())
			if again, _ := cluster(nodes).Lasting(seed, nemesis.Kinds()); !ok || !cmp.Equal(s, again) {
				t.Fatalf("seed %d: %v, then %v", seed, s, again)
			}
			seen[s.Kind]++
			s.At = time.Second
			checkStep(t, seed, nodes, s)
			if 2*len(s.Victims) >= nodes || slices.Contains(s.Victims, schedule.Leader) {
				t.Errorf("seed %d, %d nodes: victims %v", seed, nodes, s.Victims)
			}
		}
	}
	for _, k := range nemesis.Kinds() {
		if (seen[k] == 0) != (alone(k) || nemesis.Of(k).Brief) {
			t.Errorf("%s lasts %d times", k, seen[k])
		}
	}
	if _, ok := cluster(3).Lasting(1, nil); ok {
		t.Error("Lasting returned a fault although no kinds were given")
	}
}

func TestParseKinds(t *testing.T) {
	for text, want := range map[string][]schedule.Kind{
		"all":        nemesis.Kinds(),
		"kill":       {schedule.Kill},
		"pause,kill": {schedule.Pause, schedule.Kill},
		"kill,kill":  {schedule.Kill},
		"":           nil,
		"kill,":      nil,
		"murder":     nil,
	} {
		got, err := nemesis.ParseKinds(text)
		if (err != nil) != (want == nil) || !slices.Equal(got, want) {
			t.Errorf("ParseKinds(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
}

const goldenFour = `
 1     1.0s to    7.8s  partition n1
 2    11.6s to   15.6s  kill leader
 3    17.6s to   22.5s  kill n2 n3
`

const goldenMost = `
 1     1.0s to    5.1s  power n1
 2     8.9s to   15.7s  partition leader
 3    17.7s to   21.3s  damage leader identity 35.4%
 4    23.5s to   30.6s  corrupt all n2 5
 5    32.3s to   39.1s  delay all leader 500ms
 6    40.6s to   42.7s  diskfull n1 n2 n3 0
 7    44.6s to   49.5s  loss all n1,n2,n3 27
 8    51.6s to   52.1s  move n1
 9    53.7s to   57.1s  pause leader
10    59.4s to   62.5s  power n2 n3
11    64.6s to   71.2s  loss all leader 40
12    67.9s to   73.8s  clock n3 +10s
13    75.3s to   79.8s  replace n3
14    83.1s to   88.0s  power n1 n2 n3
15    85.5s to   89.5s  diskhang leader
16    92.5s to   99.5s  corrupt all leader 6
17    96.0s to   98.8s  pause n2 n3
18   102.3s to  104.8s  kill n3
19   107.8s to  115.3s  oneway all leader
`

const goldenDrift = `
 1     1.0s to    8.0s  drift n1 49
 2     4.5s to    9.2s  drift n1 n2 n3 41
 3    13.0s to   17.8s  drift n1 n2 n3 -37
`

func TestLinesDecideWhetherAStepSpansAnActionAtItsOwnTimes(t *testing.T) {
	s := schedule.Step{Line: 2, EndLine: 4}
	for line := range 6 {
		if got := s.Spans(0, line); got != (line == 3) {
			t.Errorf("line %d: %t", line, got)
		}
	}
}

func TestPlotsReplaceStepsAndDoNotOverlap(t *testing.T) {
	source := schedule.Source{Plot: func(schedule.Dice) ([]schedule.Step, time.Duration) {
		return []schedule.Step{{}, {At: time.Second}}, 3 * time.Second
	}}
	var starts []float64
	for _, s := range schedule.Make(1, 3, []schedule.Source{source}, 10*time.Second) {
		starts = append(starts, s.At.Seconds())
	}
	if !slices.Equal(starts, []float64{2, 3, 7, 8}) {
		t.Errorf("the steps start at %v", starts)
	}
}
