package cluster_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
)

// unequalSurvivors returns a cluster of five killed nodes. The first two have one topic, and the others have two.
func unequalSurvivors(t *testing.T) *clustertest.Cluster {
	t.Helper()
	c := clustertest.New(t, 5, func(cfg *cluster.Config) {
		cfg.SnapshotThreshold = 4
		cfg.SnapshotInterval = time.Second
	})
	mustPropose(t, c.Nodes[0], create("a"))
	waitTopics(c, 1)
	time.Sleep(3 * time.Second) // for a snapshot
	clustertest.Kill(c.Nodes[:2]...)
	mustPropose(t, c.Leader(), create("acknowledged"))
	waitTopics(c, 2)
	clustertest.Kill(c.Nodes[2:]...)
	for _, n := range c.Nodes {
		n.Config.Join = nil
	}
	return c
}

func memberList(nodes ...*clustertest.Node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, n.Name+"="+n.Address)
	}
	return strings.Join(list, ",")
}

func recoverAll(t *testing.T, nodes ...*clustertest.Node) {
	t.Helper()
	for _, n := range nodes {
		recoverNode(t, n, memberList(nodes...))
	}
}

func startOver(n *clustertest.Node, list string) error {
	members, err := cluster.ParseMembers(list)
	if err != nil {
		return err
	}
	r, err := cluster.ReopenRecovery(n.Config.DataDir, members, nil)
	if err != nil {
		return err
	}
	_, err = r.Recover(recoveredAt)
	return errors.Join(err, r.Close())
}

func discardNewer(t *testing.T, n *clustertest.Node) {
	t.Helper()
	_, err := cluster.DiscardNewer(n.Config.DataDir, func(cluster.Discarded) error { return nil })
	must(t, err)
}

func wantErrorWith(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("got %v, want an error with %q", err, text)
		}
	}
}

func reportsLaterSurvivor(n *clustertest.Node) bool {
	return strings.Contains(strings.Join(n.Problems(), "\n"), "had a later one, and has stopped")
}

// recoverInWrongOrder returns a running stale survivor, and the current one, which has refused to start.
func recoverInWrongOrder(t *testing.T) (c *clustertest.Cluster, stale, current *clustertest.Node) {
	t.Helper()
	c = unequalSurvivors(t)
	stale, current = c.Nodes[0], c.Nodes[2]
	recoverAll(t, stale, current)
	startAll(current, stale)
	wantErrorWith(t, current.Err(), "--members "+memberList(current, stale)+" --start-over", "--discard-newer", "startOver=true")
	c.WaitReady()
	return c, stale, current
}

func TestSurvivorThatWasAheadStopsAndTheFirstReportsIt(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c, stale, current := recoverInWrongOrder(t)
		stale.Stop()
		stale.Start()
		c.WaitReady()
		if !reportsLaterSurvivor(stale) {
			t.Errorf("problems after a restart: %q", stale.Problems())
		}

		current.Start()
		wantErrorWith(t, current.Err(), "may have changes that the recovered cluster lacks")
		if voters := stale.View().Voters(); voters != 1 {
			t.Errorf("%d voters, want only the first survivor", voters)
		}

		_, err := stale.Remove(t.Context(), current.Name, false, "test")
		must(t, err)
		if reportsLaterSurvivor(stale) {
			t.Errorf("problems after the removal: %q", stale.Problems())
		}
	})
}

func TestStartingOverKeepsTheLaterStateAndDisplacesNodesThatHaveJoined(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c, stale, current := recoverInWrongOrder(t)
		joined := []*clustertest.Node{c.Add(), c.Add()}
		c.WaitVoters(3)
		mustPropose(t, stale, create("since"))
		c.Stop()

		list := memberList(current, stale)
		for _, n := range []*clustertest.Node{current, stale} {
			_, err := openRecovery(n.Config.DataDir, list)
			wantErrorWith(t, err, "add --start-over")
			must(t, startOver(n, list))
			wantErrorWith(t, startOver(n, list), "already")
		}
		startAll(stale, current)
		c.WaitReady()
		c.WaitVoters(2)
		waitTopics(c, 2)
		if stale.View().Graph.ID("acknowledged") == 0 || len(stale.Problems())+len(current.Problems()) > 0 {
			t.Errorf("a topic is lost, or there are problems: %q, %q", stale.Problems(), current.Problems())
		}

		for _, n := range joined {
			n.Config.Join = nil
		}
		startAll(joined...)
		for _, n := range joined {
			waitRemoved(c, n)
		}
	})
}

func TestStartingOverTakesASurvivorThatWasLeftOut(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := unequalSurvivors(t)
		stale, current := c.Nodes[0], c.Nodes[2]
		recoverAll(t, stale)
		list := memberList(current, stale)
		must(t, errors.Join(startOver(current, list), startOver(stale, list)))
		startAll(stale, current)
		c.WaitReady()
		c.WaitVoters(2)
		waitTopics(c, 2)
	})
}

// The cluster was recovered once before, and that recovery must stay.
func TestStartingOverUndoesARecoveryBesideAMajority(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		recoverAll(t, c.Nodes...)
		startAll(c.Nodes...)
		c.WaitReady()
		c.WaitVoters(3)
		mistaken := c.Nodes[2]
		mistaken.Stop()
		mustPropose(t, c.Nodes[0], create("later"))
		waitTopics(c, 6)
		c.Nodes[0].Stop()
		wantErrorWith(t, startOver(c.Nodes[0], memberList(c.Nodes...)), "would lose its changes")
		c.Nodes[0].Start()

		recoverAll(t, mistaken)
		mistaken.Start()
		waitRemoved(c, c.Nodes[0])
		waitRemoved(c, c.Nodes[1])
		c.Stop()
		order := slices.Clone(c.Nodes)
		if lastIndex(t, order[1]) > lastIndex(t, order[0]) {
			order[0], order[1] = order[1], order[0]
		}
		for _, n := range order {
			must(t, startOver(n, memberList(order...)))
		}
		startAll(c.Nodes...)
		c.WaitReady()
		c.WaitVoters(3)
		waitTopics(c, 6)
	})
}

func lastIndex(t *testing.T, n *clustertest.Node) uint64 {
	t.Helper()
	r, err := openRecovery(n.Config.DataDir, memberList(n))
	must(t, err)
	defer r.Close()
	return r.Last
}

func TestStartingOverWithoutTheSavedFilesChangesNothing(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		n := c.Nodes[0]
		recoverAll(t, n)
		must(t, os.RemoveAll(filepath.Join(n.Config.DataDir, "backup-before-recover-20260102T030405Z")))
		before := files(t, n.Config.DataDir)
		wantErrorWith(t, startOver(n, memberList(c.Nodes[1], n)), "leave this node out")
		if !maps.Equal(before, files(t, n.Config.DataDir)) {
			t.Error("the directory has changed")
		}
	})
}

func TestSurvivorThatWasAheadJoinsOnlyAfterAConfirmedDiscard(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c, stale, current := recoverInWrongOrder(t)
		_, err := cluster.DiscardNewer(current.Config.DataDir, func(cluster.Discarded) error { return errors.New("declined") })
		wantErrorWith(t, err, "declined")
		current.Start()
		wantErrorWith(t, current.Err(), "--discard-newer")

		discardNewer(t, current)
		current.Start()
		c.WaitReady()
		c.WaitVoters(2)
		waitTopics(c, 1)
		if reportsLaterSurvivor(stale) {
			t.Errorf("problems: %q", stale.Problems())
		}

		c.Stop()
		_, err = cluster.DiscardNewer(stale.Config.DataDir, func(cluster.Discarded) error { return nil })
		wantErrorWith(t, err, "nothing to discard")
		recoverAll(t, current, stale) // a later loss needs no flag
	})
}

func TestLateSurvivorIsComparedAlthoughTheFirstHasLeft(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := unequalSurvivors(t)
		first, second, current := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		recoverAll(t, first, second, current)
		startAll(first, second)
		c.WaitVoters(2)
		must(t, first.Leave(t.Context(), "test"))
		first.Stop()
		current.Start()
		wantErrorWith(t, current.Err(), "--start-over")
	})
}

func TestSurvivorWaitsForTheFirstAndFindsItAtANewAddress(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := unequalSurvivors(t)
		stale, current := c.Nodes[0], c.Nodes[2]
		recoverAll(t, current, stale)
		stale.Start()
		time.Sleep(time.Minute)
		want := fmt.Sprintf("waits for node %s at %s", current.Name, current.Address)
		if got := strings.Join(stale.Problems(), "\n"); !strings.Contains(got, want) {
			t.Errorf("problems: %s", got)
		}

		current.Restart()
		c.WaitReady()
		c.WaitVoters(2)
		waitTopics(c, 2)
	})
}

// An older release leaves no record.
func TestSurvivorsJoinIfEitherLacksTheRecord(t *testing.T) {
	changesRaftAddress(t)
	for lacking := range 2 {
		bubble(t, func(t *testing.T) {
			c := unequalSurvivors(t)
			survivors := []*clustertest.Node{c.Nodes[2], c.Nodes[0]}
			recoverAll(t, survivors...)
			must(t, os.Remove(filepath.Join(survivors[lacking].Config.DataDir, "survivor.json")))
			startAll(survivors...)
			c.WaitReady()
			c.WaitVoters(2)
			waitTopics(c, 2)
		})
	}
}

func TestCorruptRecordStopsOnlyASurvivorThatIsYetToJoin(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := lostMajority(t)
		first, second := c.Nodes[0], c.Nodes[1]
		recoverAll(t, first, second)
		for _, n := range []*clustertest.Node{first, second} {
			must(t, os.WriteFile(filepath.Join(n.Config.DataDir, "survivor.json"), []byte("{}"), 0o600))
		}
		if err := second.TryStart(); !refusedForDamage(err, second.Config.DataDir) {
			t.Errorf("TryStart = %v, want a refusal", err)
		}
		first.Start()
		c.WaitReady()
	})
}

// The operator sees at the second survivor that it is ahead, and lists it first there.
func TestStartingOverUnitesSurvivorsThatEachWereListedFirst(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		c := unequalSurvivors(t)
		stale, current := c.Nodes[0], c.Nodes[2]
		list := memberList(current, stale)
		recoverNode(t, stale, memberList(stale, current))
		recoverNode(t, current, list)

		for _, n := range []*clustertest.Node{stale, current} {
			_, err := openRecovery(n.Config.DataDir, list)
			wantErrorWith(t, err, "add --start-over on every survivor")
			must(t, startOver(n, list))
			wantErrorWith(t, startOver(n, list), "already")
		}
		startAll(stale, current)
		c.WaitReady()
		c.WaitVoters(2)
		waitTopics(c, 2)
	})
}

func TestStartingOverRefusesToKeepTheFirstBeforeASurvivorThatWasAhead(t *testing.T) {
	changesRaftAddress(t)
	bubble(t, func(t *testing.T) {
		_, stale, current := recoverInWrongOrder(t)
		stale.Stop()
		wantErrorWith(t, startOver(stale, memberList(stale, current)), "list first the survivor that refuses to start")
	})
}
