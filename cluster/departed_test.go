package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

func wantShrunk(t *testing.T, c *clustertest.Cluster, want string) {
	t.Helper()
	time.Sleep(time.Second)
	got := fmt.Sprint(c.Leader().Problems())
	if strings.Contains(got, "has shrunk") != (want != "") || !strings.Contains(got, want) {
		t.Errorf("problems = %s, want %q", got, want)
	}
}

func TestShrinkingByStopsIsAProblemUntilItIsAcceptedOrRepaired(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 4)
		for i, want := range []string{"", ": n2.", ": n2, n3."} {
			must(t, c.Nodes[i].LeaveAtStop(t.Context()))
			wantShrunk(t, c, want)
		}
		last := c.Nodes[3]
		_, err := last.Remove(t.Context(), "n2", false, "test")
		must(t, err)
		wantShrunk(t, c, ": n3.")
		for i, want := range []string{": n3.", ""} {
			must(t, c.Nodes[i].Join(t.Context(), last.Address, "test"))
			awaitVote(c, c.Nodes[i])
			wantShrunk(t, c, want)
		}
	})
}

func TestClusterThatIsMeantToBeSmallHasNoProblem(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		reader := c.Add(func(cfg *cluster.Config) { cfg.NonVoter = true })
		c.WaitReady()
		must(t, c.Nodes[0].Leave(t.Context(), "test"))
		must(t, reader.LeaveAtStop(t.Context()))
		wantShrunk(t, c, "")
		must(t, c.Nodes[1].LeaveAtStop(t.Context())) // as when a single machine is replaced
		wantShrunk(t, c, "")
	})
}

func TestAutomaticRemovalBelowThreeVotersIsAProblem(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.AutoRemove = cluster.AutoRemove{After: time.Minute, Min: 1} })
		c.Nodes[2].Kill()
		time.Sleep(70 * time.Second)
		wantShrunk(t, c, ": n3.")
	})
}
