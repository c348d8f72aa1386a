package nemesis_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

func (r *recorder) JoinSilent(node string, _ time.Duration) error { return r.note("silent %s", node) }

func (r *recorder) Stop(node string, _ time.Duration) (bool, error) {
	return true, r.note("stop %s", node)
}

func (r *recorder) LargeChange() { _ = r.note("large change") }

func (r *recorder) ReadAcross(node string, others []string, isolate, resume func() error) error {
	return errors.Join(isolate(), r.note("change at %v, read at %s", others, node), resume())
}

func TestScriptedFaults(t *testing.T) {
	got, _, _ := story(t, time.Minute,
		schedule.Step{Number: 1, At: second, Length: second, Kind: schedule.Depose, Victims: []int{schedule.Leader}},
		schedule.Step{Number: 2, At: 3 * second, Length: second, Kind: schedule.Bandwidth, Victims: []int{schedule.Follower}, Mbit: 2},
		schedule.Step{Number: 3, At: 5 * second, Length: second, Kind: schedule.Silent, Victims: []int{3}},
	)
	want := []string{
		"1s pause n2", "1s partition step-1 [n2 n3] false", "1s change at [n1], read at n2", "1s resume n2", "2s heal step-1",
		fmt.Sprintf("3s spoil step-2 [n1 n2 n3]>[n1] %+v", lab.Quality{Mbit: 2}), "3s large change", "4s heal step-2",
		"5s kill n3", "5s partition step-3 [n3] false", "5s silent n3", "5s start n3",
		"6s stop n3", "6s kill n3", "6s heal step-3", "6s start n3",
	}
	if d := cmp.Diff(got, want); d != "" {
		t.Errorf("done (-got +want):\n%s", d)
	}
}
