package server

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"floe/scripts/floetest"
)

func TestMetricsHaveTheProblemsOfTheClusterItself(t *testing.T) {
	t.Parallel()
	n, _ := runNode(t, "n2", t.TempDir(), floetest.NewIP(t)+":7400") // no node listens there
	floetest.Eventually(t, floetest.Patience, func() error {
		want := n.cluster.Findings()
		if len(want.Problems()) == 0 {
			return errors.New("a node that cannot join has no problem")
		}
		if got := n.metricsSnapshot().Findings; !slices.Contains(got, want[0]) {
			return fmt.Errorf("the metrics have %q, but not %q", got, want[0])
		}
		return nil
	})
}
