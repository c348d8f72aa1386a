package cluster

import (
	"context"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/client"
)

// The leader is killed five times in a row. Each time, a client of the other nodes can soon make changes again.
func TestChangesResumeAfterLeaderIsKilled(t *testing.T) {
	t.Parallel()
	for _, timing := range []string{"lan", "fast"} {
		t.Run(timing, func(t *testing.T) {
			t.Parallel()
			c := floetest.StartCluster(t, 3, "--timing", timing)
			var took []time.Duration
			for round := range 5 {
				took = append(took, failover(t, c, round))
			}
			slices.Sort(took)
			floetest.CheckTime(t, "the median failover", took[2], 20*time.Second)
		})
	}
}

func failover(t *testing.T, c *floetest.Cluster, round int) time.Duration {
	t.Helper()
	leader := c.WaitLeader()
	others := c.Followers()
	queried := client.New(client.Config{Addresses: []string{others[0].HTTP(), others[1].HTTP()}, Timeout: 10 * time.Second})
	defer queried.Close()
	if _, err := queried.Topics(t.Context()); err != nil { // connect before the kill
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()
	begun := time.Now()
	leader.Kill()
	tries := 0
	floetest.Eventually(t, floetest.Patience, func() error {
		tries++
		_, err := queried.Create(ctx, string(rune('a'+round))+string(rune('0'+tries%10)))
		return err
	})
	took := time.Since(begun)
	leader.Start()
	c.WaitVoters(3)
	return took
}
