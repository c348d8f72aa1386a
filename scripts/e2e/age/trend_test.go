package age

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// tolerances has the rise that counts as noise, for each judged measure. They are absolute, so that a large node hides
// no more than a small one.
//
// Two records are known to grow by less: the senders that federation deduplication remembers, and the former members
// in witness.json.
var tolerances = map[string]float64{
	"heap":        400 << 10,
	"objects":     4000,
	"goroutines":  6,
	"descriptors": 6,
	"series":      6,
	"state":       64 << 10,
	"raft.db":     3 << 20,
	"other files": 512 << 10,
}

// goClientMeasures are the measures that a Go client has too.
var goClientMeasures = []string{"heap", "objects", "goroutines", "descriptors"}

// trend has the floor of one measure in each third of the samples after the warm-up. A saw tooth returns to its floor,
// whereas a leak lifts it.
type trend struct {
	node, measure string
	floors        [3]float64
}

// grows reports whether the floor has risen by more than the tolerance. A single step may be five times as high,
// because an election or one more pooled connection causes one.
func (t trend) grows() bool {
	tolerance := tolerances[t.measure]
	early := t.floors[1] - t.floors[0]
	late := t.floors[2] - t.floors[1]
	if min(early, late) > tolerance/4 {
		return early+late > tolerance
	}
	return max(late, early+late) > 5*tolerance
}

func (t trend) String() string {
	return fmt.Sprintf("%s %-11s floors %9.0f, tolerance %.0f", t.node, t.measure, t.floors, tolerances[t.measure])
}

// judge returns the trend of each measure on each node.
func judge(samples []sample) ([]trend, error) {
	if len(samples) == 0 || samples[len(samples)-1].Round < minRounds {
		return nil, fmt.Errorf("the samples end before round %d", minRounds)
	}
	byNode := map[string][]sample{}
	for _, s := range samples {
		if s.Round >= warmUpRounds {
			byNode[s.Node] = append(byNode[s.Node], s)
		}
	}
	var trends []trend
	for _, measure := range slices.Sorted(maps.Keys(tolerances)) {
		for _, node := range slices.Sorted(maps.Keys(byNode)) {
			if strings.HasSuffix(node, goClientSuffix) && !slices.Contains(goClientMeasures, measure) {
				continue
			}
			var values []float64
			for _, s := range byNode[node] {
				values = append(values, s.Values[measure])
			}
			if slices.Contains(values, 0) {
				return nil, fmt.Errorf("a sample of %s lacks %s", node, measure)
			}
			trends = append(trends, trend{node, measure, floors(values)})
		}
	}
	return trends, nil
}

// floors returns the tenth percentile of each third, on which one low sample has little effect.
func floors(values []float64) (lows [3]float64) {
	for i := range lows {
		third := slices.Sorted(slices.Values(values[i*len(values)/3 : (i+1)*len(values)/3]))
		lows[i] = third[len(third)/10]
	}
	return lows
}

// samplesOf returns a run in which every measure follows shape, in units of its tolerance.
func samplesOf(rounds int, shape func(round int) float64) (all []sample) {
	for round := 0; round <= rounds; round += roundsPerSample {
		values := map[string]float64{}
		for measure, tolerance := range tolerances {
			values[measure] = (100 + shape(round)) * tolerance
		}
		all = append(all, sample{Round: round, Node: "n1", Values: values})
	}
	return all
}

func TestJudgeTellsLeaksFromSawTeethAndSteps(t *testing.T) {
	teeth := func(round int) float64 { return float64(round%470) / 47 }
	leak := func(round int) float64 { return float64(round) / 1200 }
	for _, c := range []struct {
		name  string
		shape func(round int) float64
		grows bool
	}{
		{"filled in the warm-up", func(r int) float64 { return float64(min(r, warmUpRounds)) }, false},
		{"saw teeth", teeth, false},
		{"one small step", func(r int) float64 { return float64(r / 3000 * 3) }, false},
		{"drift within the tolerance", func(r int) float64 { return leak(r) / 2 }, false},
		{"slow leak", leak, true},
		{"slow leak below tall saw teeth", func(r int) float64 { return teeth(r) + leak(r) }, true},
		{"late leak", func(r int) float64 { return 12 * leak(max(0, r-3000)) }, true},
	} {
		trends, err := judge(samplesOf(roundsPerHour, c.shape))
		if err != nil || len(trends) != len(tolerances) {
			t.Fatalf("%s: got %v, %v", c.name, trends, err)
		}
		for _, trend := range trends {
			if trend.grows() != c.grows {
				t.Errorf("%s: grows is %v for %v", c.name, !c.grows, trend)
			}
		}
	}
}

func TestJudgeRefusesIncompleteSamples(t *testing.T) {
	flat := func(int) float64 { return 0 }
	withoutHeap := samplesOf(minRounds, flat)
	delete(withoutHeap[len(withoutHeap)-1].Values, "heap")
	for name, samples := range map[string][]sample{"none": nil, "too few": samplesOf(minRounds-1, flat), "no heap": withoutHeap} {
		if _, err := judge(samples); err == nil {
			t.Errorf("%s: got a verdict", name)
		}
	}
}

func TestJudgeFindsALeakInAGoClient(t *testing.T) {
	var samples []sample
	for round := 0; round <= minRounds; round += roundsPerSample {
		values := map[string]float64{"heap": float64(1<<20 + 500*round), "objects": 5000, "goroutines": 5, "descriptors": 9}
		samples = append(samples, sample{Round: round, Node: "west" + goClientSuffix, Values: values})
	}
	trends, err := judge(samples)
	if err != nil || len(trends) != len(goClientMeasures) {
		t.Fatalf("got %v, %v", trends, err)
	}
	for _, trend := range trends {
		if trend.grows() != (trend.measure == "heap") {
			t.Errorf("grows is %v for %v", trend.grows(), trend)
		}
	}
}
