package icebox

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cmd/node/internal/server"
	"floe/scripts/floetest/virtual"
)

func TestLeaderRemovesAnUnlistedReplicaOnlyOnceItHasStopped(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(c *cluster.Config) {
			c.Addresses = map[string][]string{server.ReplicaNamesKey: {byNumber + c.ID}}
		})
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		leader, older := c.Leader(), c.Follower() // the older release reports no list
		var names []string
		var listed []*clustertest.Node
		for _, n := range c.Nodes {
			if n != older {
				names = append(names, byNumber+n.Name)
				listed = append(listed, n)
			}
		}
		noted := make(chan string, len(c.Nodes))
		for _, n := range listed {
			r := new(replicaRemover)
			r.attach(server.Parts{
				Cluster: n.Node, Log: hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off}),
				NoteRemoval: func(_ context.Context, node string) { noted <- node },
			}, &replicaList{Kind: byNumber, Names: names})
			running.Go(func() { r.run(t.Context()) })
		}
		time.Sleep(4 * listPeriod)
		if _, isMember := leader.View().Member(older.Name); !isMember {
			t.Fatal("removed a replica that runs")
		}

		older.Stop()
		c.Wait("the removal", func() error {
			if len(noted) == 0 {
				return errors.New("none was noted")
			}
			return nil
		})
		c.WaitVoters(2)
		if got := <-noted; got != older.Name {
			t.Errorf("removed %s, want %s", got, older.Name)
		}
	})
}
