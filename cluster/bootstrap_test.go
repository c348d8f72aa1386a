package cluster_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/needs"
)

// planBootstrap returns three stopped nodes that will bootstrap a cluster together.
func planBootstrap(t *testing.T) *clustertest.Cluster {
	c := clustertest.Empty(t)
	var addresses []string
	for range 3 {
		addresses = append(addresses, c.Plan().Address)
	}
	for _, n := range c.Nodes {
		n.Config.Join, n.Config.BootstrapExpect = addresses, 3
		n.Config.SnapshotThreshold, n.Config.SnapshotInterval = 2, time.Second
	}
	return c
}

func TestFirstChangeSurvivesTheBootstrappingNode(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := planBootstrap(t)
		startAll(c.Nodes...)
		founder := c.Leader()
		mustPropose(t, founder, create("a"))
		founder.Kill()
		mustPropose(t, c.Leader(), create("b"))
		waitTopics(c, 2)
	})
}

func TestBootstrapWaitsForItsVoters(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := planBootstrap(t)
		c.Network.Cut("n1", "n3", clustertest.Raft)
		c.Network.Cut("n2", "n3", clustertest.Raft)
		startAll(c.Nodes...)
		wantWaiting := func() {
			t.Helper()
			time.Sleep(10 * time.Second)
			const want = "2 of the 3 voters"
			for _, n := range c.Nodes[:2] {
				if err := n.Ready(); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("Ready of %s = %v, want an error that the cluster is bootstrapping", n.Name, err)
				}
				_, err := n.Propose(t.Context(), create("early"), "test")
				if !errors.As(err, new(*cluster.NoQuorum)) || !strings.Contains(err.Error(), want) {
					t.Errorf("Propose through %s = %v, want NoQuorum because the cluster is bootstrapping", n.Name, err)
				}
			}
		}
		wantWaiting()
		for _, n := range c.Nodes[:2] { // the expected number of voters must come from the snapshot, not the flag
			n.Kill()
			n.Config.BootstrapExpect = 0
			n.Start()
		}
		wantWaiting()

		c.Network.HealAll()
		c.WaitReady()
		must(t, c.Nodes[0].Leave(t.Context(), "test"))
		mustPropose(t, c.Nodes[2], create("with two voters"))
	})
}

func logWarnings(log *logText) func(*cluster.Config) {
	return func(cfg *cluster.Config) { cfg.Log = hclog.New(&hclog.LoggerOptions{Output: log, Level: hclog.Warn}) }
}

func TestHealthyBootstrapLogsNoWarning(t *testing.T) {
	needs.Time(t)
	together := func(gap time.Duration) func(*testing.T, *logText) *clustertest.Cluster {
		return func(t *testing.T, log *logText) *clustertest.Cluster {
			c := planBootstrap(t)
			for _, n := range c.Nodes {
				logWarnings(log)(&n.Config)
				n.Config.SnapshotThreshold = 0
				n.Start()
				time.Sleep(gap)
			}
			return c
		}
	}
	for name, start := range map[string]func(*testing.T, *logText) *clustertest.Cluster{
		"one":           func(t *testing.T, log *logText) *clustertest.Cluster { return clustertest.New(t, 1, logWarnings(log)) },
		"three by join": func(t *testing.T, log *logText) *clustertest.Cluster { return clustertest.New(t, 3, logWarnings(log)) },
		"three at once": together(0),
		"three in turn": together(3 * time.Second),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				log := &logText{}
				c := start(t, log)
				c.WaitReady()
				time.Sleep(11 * time.Second)
				if log.count("\n") > 0 {
					c.Stop()
					t.Fatal(log.all.String())
				}
				if len(c.Nodes) > 1 {
					isolateLeader(c)
					c.Wait("a warning", func() error { return log.holds("heartbeat timeout reached") })
				}
			})
		})
	}
}

func TestJoiningNodeWarnsOnlyOfALongWait(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, log := clustertest.New(t, 3), &logText{}
		n := c.Plan(logWarnings(log), withoutVote)
		c.Network.Cut(c.Leader().Name, n.Name, clustertest.Raft)
		n.Start()
		time.Sleep(3 * time.Second)
		if log.count("cannot follow") > 0 {
			t.Error("the node logged a warning after only 3 s")
		}
		c.Wait("a warning", func() error { return log.holds("cannot follow") })
	})
}

func TestJoinerThatTheLeaderCannotReachNamesBind(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Plan()
		n.Advertise = "127.0.0.1:7400"
		n.Start()

		const want = "at 127.0.0.1:7400 (set by --bind"
		waitProblem(c, n, want)
		if err := n.Ready(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Ready = %v, want %q", err, want)
		}
	})
}

func TestMemberToldToJoinANodeWithoutClusterSaysSo(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		n := c.Plan()
		n.Config.Join = []string{c.Network.NewAddress()}
		n.Start()

		err := c.Leader().Join(t.Context(), n.Address, "")
		if err == nil || !strings.Contains(err.Error(), n.Address+" to no cluster") || strings.Contains(err.Error(), "To move") {
			t.Errorf("Join = %v, want a refusal that offers no move to the missing cluster", err)
		}
	})
}

func TestStalledBootstrapWarns(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, log := planBootstrap(t), &logText{}
		logWarnings(log)(&c.Nodes[0].Config)
		c.Nodes[0].Start()
		c.Wait("a warning", func() error { return log.holds("no answer from " + c.Nodes[1].Address) })
	})
}
