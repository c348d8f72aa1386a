package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
)

func restoreStopped(t *testing.T, n *clustertest.Node, backup *fsm.View) (saved string) {
	t.Helper()
	r, err := cluster.OpenRestore(n.Config.DataDir)
	must(t, err)
	defer r.Close()
	state, err := backup.Restored(r.Replaced, fsm.CommitRestore{Access: true})
	must(t, err)
	state.Restoration.Key = backup.Digest().String()
	state.Restoration.AwaitsPeers = len(backup.Servers) > 1
	saved, err = r.Install(state, recoveredAt)
	must(t, err)
	return saved
}

func TestRestoredNodesBootstrapOneCluster(t *testing.T) {
	for _, empty := range []int{0, 2} {
		t.Run(fmt.Sprint(empty, " empty"), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := clustertest.New(t, 3)
				mustPropose(t, c.Nodes[0], create("saved"))
				mustPropose(t, c.Nodes[0], fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("s")}})
				backup, addresses := c.Nodes[0].View(), c.Addresses()
				mustPropose(t, c.Nodes[0], create("later"))
				waitTopics(c, 2)
				clustertest.Kill(c.Nodes...)
				for i, n := range c.Nodes {
					n.Config.Join = addresses
					n.Config.BootstrapExpect = 3
					if i < empty {
						must(t, os.RemoveAll(n.Config.DataDir))
						continue
					}
					old, err := cluster.ReadState(restoreStopped(t, n, backup))
					if err != nil || old.Graph.Len() != 2 {
						t.Fatalf("the old state was not set aside: %v", err)
					}
				}
				for round := range 2 {
					for _, n := range c.Nodes {
						n.Start()
					}
					c.WaitReady()
					c.WaitVoters(3)
					mustPropose(t, c.Nodes[1], create(fmt.Sprint(round)))
					waitTopics(c, 2+round)
					for _, n := range c.Nodes {
						v := n.View()
						if v.ClusterID == backup.ClusterID || v.Graph.ID("saved") == 0 || cluster.HoldsRestored(n.Config.DataDir) {
							t.Errorf("%s is not in a new cluster with the backup", n.Name)
						}
					}
					clustertest.Kill(c.Nodes...)
				}
			})
		})
	}
}

func TestRestoredNodeDoesNotJoinAnotherState(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Plan()
		restoreStopped(t, n, c.Nodes[0].View())
		n.Start()
		time.Sleep(time.Minute)
		problems := fmt.Sprint(n.Status(t.Context()).Problems)
		if !strings.Contains(problems, "has another state") || !strings.Contains(problems, "empty data directory with --join") {
			t.Errorf("the node is %s, with the problems %s", n.Identity().State, problems)
		}
	})
}

func TestInterruptedRestoreMustBeRepeated(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		n := c.Nodes[0]
		mustPropose(t, n, create("saved"))
		backup, dir := n.View(), n.Config.DataDir
		n.Stop()
		restoreStopped(t, n, backup)
		must(t, os.Rename(filepath.Join(dir, "restored"), filepath.Join(dir, "restoring")))
		if err := n.TryStart(); err == nil || !strings.Contains(err.Error(), "run floe restore again") {
			t.Fatalf("start = %v", err)
		}
		restoreStopped(t, n, backup)
		n.Start()
		c.WaitReady()
		waitTopics(c, 1)
	})
}

func TestMistakenRecoveryIsDetectedAndCanBeUndone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		current, stale := c.Nodes[0], c.Nodes[2]
		stale.Stop()
		stale.Config.Join = nil
		mustPropose(t, current, create("later"))
		search := recoverNode(t, stale, "n3="+stale.Address).Search()
		host := c.Network.Host("operator", c.Network.NewAddress())
		defer host.Close()
		search.Node = "operator"
		search.Caller = host.Network().Caller
		if got := search.Run(t.Context()); !strings.Contains(got, "is running") {
			t.Errorf("evidence beside a majority = %q", got)
		}
		stale.Start()
		waitRemoved(c, current)
		waitRemoved(c, c.Nodes[1])
		if got := search.Run(t.Context()); got != "" {
			t.Errorf("evidence from removed nodes and the recovered one = %q", got)
		}
		current.Stop()
		stale.Stop()
		recoverNode(t, current, "n1="+current.Address)
		current.Start()
		c.Wait("the displaced node", current.Ready)
		if current.View().Graph.ID("later") == 0 {
			t.Error("the later topic is lost")
		}
		stale.Config.Join = []string{current.Address}
		stale.Start()
		if stale.Err() == nil {
			t.Error("the stale node is not refused")
		}
	})
}
