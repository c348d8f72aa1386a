package server

import (
	"fmt"
	"slices"
	"time"

	"floe/cluster/finding"
	"floe/transport/http/api"
)

// maxClockDifference is how far the nodes' clocks may differ without a warning.
const maxClockDifference = time.Minute

// clockWarnings names the nodes whose clocks differ most, if that is too much. All reports were made within the duration
// took, so a slow or paused node explains that much of a difference.
func clockWarnings(nodes []api.NodeReport, took time.Duration) []api.StatusFinding {
	timed := slices.DeleteFunc(slices.Clone(nodes), func(r api.NodeReport) bool { return r.Time.IsZero() })
	if len(timed) == 0 {
		return nil
	}

	byTime := func(a, b api.NodeReport) int { return a.Time.Compare(b.Time) }
	behind, ahead := slices.MinFunc(timed, byTime), slices.MaxFunc(timed, byTime)
	if ahead.Time.Sub(behind.Time)-took <= maxClockDifference {
		return nil
	}

	text := fmt.Sprintf("the clocks differ by more than a minute: node %s has %s, and node %s has %s; synchronize them, "+
		"because certificates, tokens and --max-age depend on the time",
		behind.ID, behind.Time.Format(time.RFC3339), ahead.ID, ahead.Time.Format(time.RFC3339))
	return findingValues(finding.Of(finding.Advice, text))
}
