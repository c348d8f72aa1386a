package memory

import (
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

const (
	softLimitMetric = "go_gc_gomemlimit_bytes"
	budgetWarning   = "lower --queue-memory"
)

func TestSoftLimitFollowsALimitThatIsRaisedInPlace(t *testing.T) {
	n, group := newLimitedNode(t, 250*mib)
	n.Start()
	n.WaitReady()
	if got := harness.MustMetric(t, n, softLimitMetric); got != 200*mib {
		t.Fatalf("soft limit = %v, want 200 MiB", got)
	}

	group.setLimit(500 * mib)
	harness.WaitMetricEqual(t, n, 400*mib, softLimitMetric)
}

// The state fits within the limit, but not together with the garbage of loading it.
func TestNodeWithALargeStateStartsUnderASmallLimit(t *testing.T) {
	const batches, batchSize = 8, 100_000
	n, group := newLimitedNode(t, 1024*mib)
	n.Start()
	n.WaitReady()
	client := n.Client(floetest.Patience)
	for batch := range batches {
		meids := make([]string, batchSize)
		for i := range meids {
			meids[i] = fmt.Sprintf("gnb_734_733_%08x", batch*batchSize+i)
		}
		_, err := client.SetMEIDs(t.Context(), n.IP+":38000", meids)
		check(t, err)
	}
	n.Stop()

	group.setLimit(208 * mib)
	n.Start()
	n.WaitReady()
	if got := harness.MustMetric(t, n, "floe_meids"); got != batches*batchSize {
		t.Errorf("%v MEIDs after the restart, want %d", got, batches*batchSize)
	}
	t.Logf("peak %d MiB", n.PeakRSS()/mib)
}

func TestStartWarnsOnlyOfABudgetThatLeavesNoRoom(t *testing.T) {
	n, _ := newLimitedNode(t, nodeLimit)
	n.Start()
	n.WaitReady()
	n.Stop()
	if strings.Contains(n.Log(), budgetWarning) {
		t.Error("the default budget causes a warning")
	}

	n.Start("--queue-memory", "256MiB")
	n.WaitReady()
	n.Stop()
	if !strings.Contains(n.Log(), budgetWarning) {
		t.Error("a budget as large as the limit causes no warning")
	}
}
