package web

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// publishEachSecond publishes one event a second on each subject, until the test ends.
func publishEachSecond(t *testing.T, conn *nats.Conn, subjects []string) {
	var publisher sync.WaitGroup
	t.Cleanup(publisher.Wait)
	publisher.Go(func() {
		const steps = 20
		ticker := time.NewTicker(time.Second / steps)
		defer ticker.Stop()

		for start, sent := time.Now(), 0; t.Context().Err() == nil; <-ticker.C {
			for due := time.Since(start).Seconds() * float64(len(subjects)); float64(sent) < due; sent++ {
				if err := conn.Publish(subjects[sent%len(subjects)], nil); err != nil {
					t.Errorf("publish: %v", err)
					return
				}
			}
		}
	})
}

// TestPageShowsRatesOverMoreLinksThanANodeLists has its publishers on both nodes. See linkedRates for the topics.
func TestPageShowsRatesOverMoreLinksThanANodeLists(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	c := floetest.StartCluster(t, 2, withNATS)
	n1, n2 := c.Nodes[0], c.Nodes[1]

	var script strings.Builder
	script.WriteString("create all floor fan behind\nlink all behind\n")
	var sources []string
	for i := range 1200 {
		sources = append(sources, fmt.Sprint("in.", i))
		fmt.Fprintf(&script, "create in.%[1]d out.%[1]d\nlink in.%[1]d all\nlink fan out.%[1]d\n", i)
		if i%4 == 0 {
			fmt.Fprintf(&script, "link in.%d floor\n", i)
		}
	}
	apply(t, n1, script.String())

	publishEachSecond(t, connect(t, n1, "east"), sources[:600])
	publishEachSecond(t, connect(t, n2, "west"), sources[600:])
	publishEachSecond(t, connect(t, n2, "fan"), slices.Repeat([]string{"fan"}, 50))
	runBrowser(t, "linkedRates", n1, nil)
}
