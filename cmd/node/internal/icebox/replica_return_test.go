package icebox

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/cmd/node/internal/server"
	"floe/scripts/floetest/virtual"
)

func TestFormerReplicaReturnsOnlyIfItsLeaderHasListedItSinceTheRemoval(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		c.WaitVoters(3)
		readList := func(n *clustertest.Node) *replicaRemover {
			list := &replicaList{Names: []string{"Nodes.2"}, seen: map[string]bool{}}
			r := &replicaRemover{Parts: server.Parts{Cluster: n.Node}, list: list}
			r.recordMembers()
			return r
		}
		leader, removed := c.Leader(), c.Follower()
		before, follower := readList(leader), readList(removed)
		own := leader.Identity().ClusterID
		wantReply := func(when string, r *replicaRemover, former formerReplica, want string) {
			t.Helper()
			question, err := json.Marshal(former)
			must(t, err)
			reply, err := r.serveRelisted(t.Context(), "", question)
			if err != nil || string(reply) != want {
				t.Errorf("%s: got %s, %v; want %s", when, reply, err, want)
			}
		}
		names := []string{"@adapter", "Nodes.2"}
		wantReply("at a follower", follower, formerReplica{own, "gone", names}, "false")

		removed.Stop()
		_, err := leader.Remove(t.Context(), removed.Name, true, "test")
		must(t, err)
		_, err = leader.Read(t.Context())
		must(t, err)
		before.recordMembers()
		after := readList(leader)
		wantReply("listed before the removal", before, formerReplica{own, removed.Name, names}, "false")
		wantReply("listed after the removal", after, formerReplica{own, removed.Name, names}, "true")
		wantReply("not listed", after, formerReplica{own, removed.Name, []string{"Nodes.3"}}, "false")
		wantReply("of another cluster", after, formerReplica{"other", removed.Name, names}, "false")
	})
}

func TestRemovedReplicaJoinsOnlyIfTheLeaderConfirmsThatItIsListed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		leader, removed := c.Leader(), c.Follower()
		_, err := leader.Remove(t.Context(), removed.Name, true, "test")
		must(t, err)
		waitFor := func(want logstore.Phase) {
			c.Wait(string(want), func() error {
				if got := removed.Identity().State; got != want {
					return fmt.Errorf("the replica is %s", got)
				}
				return nil
			})
		}
		waitFor(logstore.Removed)
		log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off})
		r := &replicaRemover{Parts: server.Parts{Cluster: removed.Node, Log: log}}
		returnsAs := func(name string) bool {
			question, err := json.Marshal(formerReplica{leader.Identity().ClusterID, removed.Name, []string{name}})
			must(t, err)
			return r.returnThrough(t.Context(), leader.Address, question)
		}
		if returnsAs("Nodes.2") {
			t.Fatal("returned through a leader without a list")
		}
		new(replicaRemover).attach(server.Parts{Cluster: leader.Node}, &replicaList{Names: []string{"Nodes.2"}})
		if returnsAs("Nodes.3") {
			t.Fatal("an unlisted replica returned")
		}
		if !returnsAs("Nodes.2") {
			t.Fatal("a listed replica did not return")
		}
		waitFor(logstore.Member)
	})
}
