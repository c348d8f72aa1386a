package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/scripts/floetest/virtual"
)

func TestNodeThatIsMeantToVoteIsNotReadyBeforeItDoes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // wait for memberlist's last probe
		c := clustertest.New(t, 5)
		down := c.Follower()
		down.Kill()
		c.Follower().Kill()
		time.Sleep(time.Second)
		joiner := nodesAPI{&Node{cluster: c.Add().Node}}
		nonVoter := nodesAPI{&Node{cluster: c.Add(func(cfg *cluster.Config) { cfg.NonVoter = true }).Node}}
		joiner.standing.cluster = joiner.cluster
		nonVoter.standing.cluster = nonVoter.cluster
		c.Wait("the non-voter", nonVoter.Ready)
		c.Wait("the joiner to catch up", joiner.cluster.Ready)
		if err := joiner.Ready(); !strings.Contains(fmt.Sprint(err), "waiting for its vote") {
			t.Errorf("Ready = %v", err)
		}
		down.Restart()
		c.Wait("the vote", joiner.Ready)
	})
}
