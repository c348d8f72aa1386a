package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/fsm"
	"floe/topics/access"
)

func grantAnonymous(t *testing.T, n *clustertest.Node, patterns ...string) {
	t.Helper()
	if _, err := n.Propose(t.Context(), fsm.SetGrant{Grant: access.Grant{Who: access.Anonymous, Manage: patterns}}, "test"); err != nil {
		t.Fatal(err)
	}
}

func TestClusterRefusesWhatWasPermittedBeforeAWithdrawal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 4, func(c *cluster.Config) { c.GossipKey = make([]byte, 32) })
		leader, follower := c.Leader(), c.Follower()
		third := without(without(c.Nodes, leader), follower)[0]
		ctx := fsm.WithAuthority(t.Context(), leader.View().Index)
		grantAnonymous(t, leader)
		for _, n := range []*clustertest.Node{leader, follower} {
			_, propose := n.Propose(ctx, create("a"), "test")
			_, each := n.ProposeEach(ctx, []fsm.Op{create("b"), create("c")}, "test")
			_, remove := n.Remove(ctx, third.Name, false, "test")
			for what, err := range map[string]error{
				"propose": propose, "sequence": each[0], "remove": remove, "leave": n.Leave(ctx, "test"),
				"transfer": n.Transfer(ctx, "", "test"), "key": n.AddKey(ctx, []byte(strings.Repeat("k", 32))),
			} {
				if refusal, ok := err.(*fsm.Refusal); !ok || refusal.Kind != fsm.ErrOutdated {
					t.Errorf("%s through %s: %v", what, n.Name, err)
				}
			}
			if v, err := n.Read(ctx); err != nil || v.Graph.Len() != 0 || len(v.Servers) != 4 || c.Leader() != leader {
				t.Fatalf("the cluster has changed, or cannot be read: %v", err)
			}
		}
		ctx = fsm.WithAuthority(ctx, leader.View().Index)
		if _, err := follower.Remove(ctx, third.Name, false, "test"); err != nil {
			t.Errorf("with the current index: %v", err)
		}
	})
}

func TestNodeIsOutdatedOnlyWhileItKnowsOfAWithdrawalThatItCannotApply(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var signals atomic.Int32
		c := clustertest.New(t, 3, func(c *cluster.Config) { c.OnCondition = func() { signals.Add(1) } })
		leader, cut := c.Leader(), c.Follower()
		after := func(what string, outdated bool) {
			t.Helper()
			was, before := cut.Outdated() != nil, signals.Load()
			time.Sleep(5 * time.Second)
			reported := strings.Contains(fmt.Sprint(cut.Problems()), "sends its clients away")
			if (cut.Outdated() != nil) != outdated || reported != outdated || was != outdated && signals.Load() == before {
				t.Fatalf("after %s: Outdated = %v, problems %q", what, cut.Outdated(), cut.Problems())
			}
		}
		grantAnonymous(t, leader, "a")
		c.Network.Isolate(cut.Name, leader.Name)
		grantAnonymous(t, leader, "a", "b")
		after("an addition", false)
		grantAnonymous(t, leader, "b")
		after("a withdrawal", true)
		c.Network.Isolate(cut.Name, c.Names()...)
		cut.Kill()
		cut.Start()
		after("a restart", true)
		c.Network.HealAll()
		c.WaitReady()
		after("catching up", false)

		c.Network.Isolate(cut.Name, c.Names()...)
		grantAnonymous(t, leader)
		after("a withdrawal that no node could report", false)
		leader.Kill() // so only a hello can tell it
		c.Network.HealAll()
		for _, n := range without(c.Nodes, cut) {
			c.Network.Cut(n.Name, cut.Name, clustertest.Raft)
		}
		after("a hello", true)
	})
}

func TestNodeWithAFailedDiskLearnsOfAWithdrawal(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c, disks := faultyCluster(t, 3)
		leader, bad := c.Leader(), c.Follower()
		disks[bad.Name].fail(errors.New("input/output error"))
		createVisible(t, leader, "a", without(c.Nodes, bad))
		time.Sleep(time.Minute)
		grantAnonymous(t, leader)
		time.Sleep(2500 * time.Millisecond)
		if err := bad.Outdated(); err == nil || !strings.Contains(err.Error(), "input/output error") {
			t.Errorf("Outdated = %v", err)
		}
	})
}

func TestFormerMemberMayMakeOnlyTheListedCalls(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3, func(c *cluster.Config) { c.FormerMemberCalls = []string{"test.give"} })
		leader, former := c.Leader(), c.Follower()
		for _, method := range []string{"test.give", "test.administer"} {
			leader.Handle(method, func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
		}
		if _, err := former.Call(t.Context(), leader.Name, "test.administer", nil); err != nil {
			t.Fatal(err)
		}
		if _, err := leader.Remove(t.Context(), former.Name, false, "test"); err != nil {
			t.Fatal(err)
		}
		for _, method := range []string{"test.administer", "cluster.keys", "cluster.propose", "cluster.relay", "cluster.remove", "cluster.transfer"} {
			if _, err := former.Call(t.Context(), leader.Name, method, []byte("{}")); !errors.Is(err, &cluster.Refused{Code: cluster.CodeNotMember}) {
				t.Errorf("%s: %v", method, err)
			}
		}
		if _, err := former.Call(t.Context(), leader.Name, "test.give", nil); err != nil {
			t.Error(err)
		}
	})
}
