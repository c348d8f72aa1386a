package client

import (
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestHomeIsGivenUpAfterASeriesOfRefusalsOrTheTimeout(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		// One attempt a second: r is refused and s meets silence. Only the last one gives up.
		for _, attempts := range []string{"rrr", "rrsrrr", "sssssss", "rsrsrsr"} {
			var outage homeOutage
			for i, attempt := range attempts {
				if gone := outage.fail(attempt == 'r', 6*time.Second); gone != (i == len(attempts)-1) {
					t.Errorf("%s: gone after attempt %d: %v", attempts, i+1, gone)
				}
				time.Sleep(time.Second)
			}
		}
	})
}
