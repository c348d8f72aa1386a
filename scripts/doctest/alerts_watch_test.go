package doctest_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/scripts/floetest"
)

// ageingEvents finds the receivers whose oldest event has waited for longer than any rule allows. A link gets longer,
// because a burst may need minutes to cross a slow line.
const ageingEvents = `floe_subscriber_oldest_seconds > 300 or floe_group_oldest_seconds > 300
	or floe_stream_oldest_seconds > 300 or floe_link_oldest_seconds > 840`

// watchForSilentHarm checks, until the test ends, that an alert fires whenever floe status --check has kept failing, or a
// receiver's oldest event has kept ageing.
func (s *monitoredSite) watchForSilentHarm() {
	var addresses []string
	for _, n := range s.Nodes {
		addresses = append(addresses, n.HTTP())
	}
	check := []string{"status", "--check", "--addr", strings.Join(addresses, ","), "--token-file", s.first.TokenFile}
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	s.t.Cleanup(func() { cancel(); watching.Wait() })
	watching.Go(func() {
		for lastPassed := time.Now(); wake.After(ctx, 4*alertPoll); {
			ageing, err := s.prometheus.query(ageingEvents)
			firing, failed := s.prometheus.query(`ALERTS{alertstate="firing"}`)
			status, _ := floetest.RunFloe("", check...) // after the alerts, which may end as soon as it passes
			if status.Exit == 0 {
				lastPassed = time.Now()
			}
			var harm string
			switch {
			case err != nil || failed != nil || len(firing) > 0 || ctx.Err() != nil:
				continue
			case time.Since(lastPassed) > alertsFireWithin:
				harm = fmt.Sprintf("floe status --check has failed for %v: %s", alertsFireWithin, status)
			case len(ageing) > 0:
				harm = fmt.Sprintf("events keep waiting: %v", ageing)
			default:
				continue
			}
			s.t.Errorf("no alert fires, although %s", harm)
			return
		}
	})
}
