package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/needs"
)

// wantCode checks that err is a refusal with that code, or nil if code is "".
func wantCode(t *testing.T, what string, err error, code string) {
	t.Helper()
	var r *cluster.Refused
	switch {
	case code == "" && err == nil:
	case code != "" && errors.As(err, &r) && r.Code == code:
	default:
		t.Errorf("%s: got %v, want code %q", what, err, code)
	}
}

func TestNodeCanLeaveAndJoinRepeatedly(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		rounds := soakSize(6, 20) // six rounds cover each role with and without a restart
		for round := range rounds {
			n := c.Nodes[1+round%2]
			if round%3 == 0 {
				n = c.Leader()
			}
			stay := c.Nodes[0]
			if n == stay {
				stay = c.Nodes[1]
			}
			old := n.Identity().Incarnation
			if err := n.Leave(t.Context(), "test"); err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
			if got := n.Identity().State; got != logstore.Left {
				t.Errorf("round %d: state after leaving = %s, want left", round, got)
			}
			c.Wait("idling", func() error {
				if n.Identity().State != logstore.Left || n.Ready() == nil || n.IsLeader() {
					return errors.New("not idle")
				}
				return nil
			})
			for _, m := range n.Members(t.Context()) {
				if m.ID == n.Name && m.Voter {
					t.Errorf("round %d: %+v, want no voter", round, m)
				}
			}
			start := time.Now()
			mustPropose(t, stay, create(fmt.Sprint(round)))
			if took := time.Since(start); took > 2*time.Second {
				t.Errorf("round %d: the next change took too long: %v", round, took)
			}
			if round%2 == 0 {
				n.Stop()
				n.Restart()
			}
			if err := n.Join(t.Context(), stay.Address, "test"); err != nil {
				t.Fatalf("round %d: join: %v", round, err)
			}
			if n.Identity().Incarnation == old {
				t.Errorf("round %d: incarnation = %s, want a new one", round, old)
			}
			c.WaitVoters(3)
		}
		waitTopics(c, rounds)
	})
}

func TestLeaveIsRefusedOnTheLastNodeOrWithoutQuorum(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		wantCode(t, "last node", c.Nodes[0].Leave(t.Context(), "test"), cluster.CodeLastNode)
		c.Add()
		c.Add()
		c.WaitReady()
		c.WaitVoters(3)
		c.Follower().Kill()
		for _, n := range c.Nodes {
			if n.Running() {
				wantCode(t, n.Name+" leaves two of three", n.Leave(t.Context(), "test"), cluster.CodeQuorum)
			}
		}
		if got := c.Nodes[0].View().Voters(); got != 3 {
			t.Errorf("%d voters, want 3", got)
		}
	})
}

// The last node cannot leave, and can restart alone.
func TestLastNodeRunsAloneAfterTheOthersLeave(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		mustPropose(t, c.Nodes[0], create("a"))
		for _, n := range c.Nodes[:2] {
			must(t, n.Leave(t.Context(), "test"))
		}
		last := c.Nodes[2]
		c.Wait("the others to be gone", func() error {
			if got := len(last.View().Servers); got != 1 {
				return fmt.Errorf("%d servers", got)
			}
			return nil
		})
		wantCode(t, "last", last.Leave(t.Context(), "test"), cluster.CodeLastNode)
		for _, n := range c.Nodes {
			n.Stop()
			n.Restart()
		}
		c.Wait("the last one alone", func() error { return last.Ready() })
		if last.View().Graph.Topic("a") == nil {
			t.Error("the topic was lost")
		}
		if c.Nodes[0].Ready() == nil {
			t.Error("a node that left is ready")
		}
	})
}

func TestRemovedNodesIdleWhetherOnlineOrOffline(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 4)
		leader := c.Leader()
		var others []*clustertest.Node
		for _, n := range c.Nodes {
			if n != leader {
				others = append(others, n)
			}
		}
		ask, online, offline := others[0], others[1], others[2]

		_, err := ask.Remove(t.Context(), "nobody", false, "test")
		wantCode(t, "unknown", err, cluster.CodeUnknownNode)

		r, err := ask.Remove(t.Context(), online.Name, false, "test")
		wantCode(t, "online", err, "")
		if !r.Online || !r.Voter {
			t.Errorf("removal of a running node = %+v, want Online", r)
		}
		c.Wait("the removed node to idle", func() error {
			if got := online.Identity().State; got != logstore.Removed || online.Ready() == nil {
				return fmt.Errorf("state %s", got)
			}
			return nil
		})
		term := leader.Status(t.Context()).Term
		online.Stop()
		online.Restart(ask.Address)
		time.Sleep(time.Minute) // it must not campaign meanwhile
		if got := online.Identity().State; got != logstore.Removed {
			t.Errorf("state after a restart = %s, want removed", got)
		}
		if got := leader.Status(t.Context()).Term; got != term {
			t.Errorf("a removed node caused an election: term = %d, want %d", got, term)
		}

		offline.Kill()
		r, err = ask.Remove(t.Context(), offline.Name, false, "test")
		wantCode(t, "offline", err, "")
		if r.Online {
			t.Errorf("removal of a stopped node = %+v, want not Online", r)
		}
		_, err = ask.Remove(t.Context(), offline.Name, true, "test")
		wantCode(t, "gone already", err, cluster.CodeUnknownNode)

		offline.Start() // with its old data and no join list
		waitRemoved(c, offline)
		wantCode(t, "join again", offline.Join(t.Context(), ask.Address, "test"), "")
		c.Wait("the vote", func() error {
			if got := ask.View().Voters(); got != 3 {
				return fmt.Errorf("%d voters", got)
			}
			return nil
		})
	})
}

func TestForcedRemovalStillNeedsAQuorum(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		dead := c.Follower()
		dead.Kill()
		alive := c.Follower()
		leader := c.Leader()
		_, err := leader.Remove(t.Context(), alive.Name, false, "test")
		wantCode(t, "would lose quorum", err, cluster.CodeQuorum)
		_, err = leader.Remove(t.Context(), alive.Name, true, "test")
		wantCode(t, "could never be agreed on", err, cluster.CodeQuorum)
		_, err = leader.Remove(t.Context(), dead.Name, true, "test")
		wantCode(t, "dead", err, "")
		_, err = alive.Remove(t.Context(), leader.Name, false, "test")
		wantCode(t, "the leader", err, "")
		c.Wait("the rest to lead", alive.Ready)
		mustPropose(t, alive, create("a"))
		if got := alive.View().Voters(); got != 1 {
			t.Errorf("%d voters, want 1", got)
		}
	})
}

// After a forced removal, the same id joins with an empty directory and a newer incarnation.
func TestRemovedIDJoinsAgainWithANewIncarnation(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Follower()
		n.Kill()
		old, _ := c.Leader().View().Member(n.Name)
		if _, err := c.Leader().Remove(t.Context(), n.Name, true, "test"); err != nil {
			t.Fatal(err)
		}
		n.Config.DataDir = t.TempDir()
		n.Restart(c.Leader().Address)
		c.WaitReady()
		c.WaitVoters(3)
		now, _ := n.View().Member(n.Name)
		if now.Incarnation <= old.Incarnation {
			t.Errorf("incarnation = %d, want more than %d", now.Incarnation, old.Incarnation)
		}
	})
}

func TestTransferMovesLeadershipOnlyToLiveVoters(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		nonVoter := c.Add(withoutVote)
		c.WaitReady()
		leader := c.Leader()
		for _, ask := range c.Nodes {
			wantCode(t, "self", ask.Transfer(t.Context(), leader.Name, "test"), cluster.CodeUnchanged)
			wantCode(t, "unknown", ask.Transfer(t.Context(), "nobody", "test"), cluster.CodeUnknownNode)
			wantCode(t, "non-voter", ask.Transfer(t.Context(), nonVoter.Name, "test"), cluster.CodeNotVoter)
		}
		for _, target := range c.Nodes[:3] {
			if target.IsLeader() {
				continue
			}
			wantCode(t, "to "+target.Name, nonVoter.Transfer(t.Context(), target.Name, "test"), "")
			if got := nonVoter.LeaderID(); got != target.Name {
				t.Errorf("leader is %s, want %s", got, target.Name)
			}
		}
		before := c.Leader().Name
		wantCode(t, "to any", c.Leader().Transfer(t.Context(), "", "test"), "")
		wantAgreed(t, c)
		if c.Leader().Name == before {
			t.Error("the leader is still the same")
		}
		dead := c.Nodes[0]
		if dead.IsLeader() {
			dead = c.Nodes[1]
		}
		dead.Kill()
		wantCode(t, "to a dead one", c.Leader().Transfer(t.Context(), dead.Name, "test"), cluster.CodeLagging)
	})
}

func TestAliveFollowsGossip(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n, dead := c.Nodes[0], c.Nodes[2]
		alive := func(want bool) func() error {
			return func() error {
				if got := n.Alive(dead.Name); got != want || !n.Alive(c.Nodes[1].Name) || !n.Alive(n.Name) {
					return fmt.Errorf("alive: %v", got)
				}
				return nil
			}
		}
		c.Wait("all alive", alive(true))
		dead.Kill()
		c.Wait("one dead", alive(false))
		dead.Restart(n.Address)
		c.Wait("alive again", alive(true))
	})
}

// wantAgreed checks, without waiting, that all nodes name the same leader.
func wantAgreed(t *testing.T, c *clustertest.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		if got := n.LeaderID(); got == "" || got != c.Nodes[0].LeaderID() {
			t.Errorf("leader on %s = %q, want the same on all nodes", n.Name, got)
		}
	}
}

// Concurrent transfers to the same node all succeed; none fails because Raft is busy with another.
func TestConcurrentTransfersToOneNodeSucceed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for range 10 {
			leader, target := c.Leader(), c.Follower()
			errs := make([]error, 4)
			var asking sync.WaitGroup
			for i := range errs {
				asking.Go(func() { errs[i] = leader.Transfer(t.Context(), target.Name, "test") })
			}
			asking.Wait()
			for _, err := range errs {
				if err != nil && !strings.Contains(err.Error(), "is the leader already") {
					t.Error(err)
				}
			}
			if got := c.Leader().Name; got != target.Name {
				t.Errorf("%s leads, want %s", got, target.Name)
			}
		}
	})
}

// A transfer is refused if the target lags too far, or lags a little and accepts no entries. Changes continue
// meanwhile.
func TestTransferToALaggingNodeIsRefused(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c, spaces := clusterWithFakeSpace(t, 3)
		leader, full := c.Leader(), c.Follower()
		spaces[full.Name].free.Store(0)
		waitProblem(c, full, "no space")
		topics := 0
		until := func(behind uint64) {
			for leader.View().Index-full.View().Index < behind {
				mustPropose(t, leader, create(fmt.Sprint(topics)))
				topics++
			}
		}
		refused := func(text string) {
			t.Helper()
			for _, ask := range []*clustertest.Node{leader, without(without(c.Nodes, leader), full)[0]} {
				err := ask.Transfer(t.Context(), full.Name, "test")
				wantCode(t, "through "+ask.Name, err, cluster.CodeLagging)
				if err == nil || !strings.Contains(err.Error(), text) {
					t.Errorf("refused for another reason: %v", err)
				}
				mustPropose(t, ask, create(fmt.Sprint(topics)))
				topics++
			}
		}
		until(900)
		refused("entries behind, does not catch up, and can't lead now")
		until(1024 + 1)
		begun := time.Now()
		refused("entries behind and can't lead now")
		if took := time.Since(begun); took > time.Second {
			t.Errorf("the refusal took too long: %v", took)
		}
		if !leader.IsLeader() {
			t.Error("the leader changed although the transfer failed")
		}
		spaces[full.Name].free.Store(plenty)
		waitTopics(c, topics)
		wantCode(t, "once it has all", leader.Transfer(t.Context(), full.Name, "test"), "")
	})
}

// A transfer is abandoned after 10 s, and the leader stays. The target lacks an entry that it cannot store. The
// election timeout is so long that the wait for the target to catch up would otherwise exceed 10 s.
func TestTransferIsAbandonedAfterItsTimeout(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c, spaces := clusterWithFakeSpace(t, 3, func(cfg *cluster.Config) { cfg.Timing = cluster.Timing{Election: 12 * time.Second, Gossip: "lan"} })
		leader, full := c.Leader(), c.Follower()
		spaces[full.Name].free.Store(0)
		waitProblem(c, full, "no space")
		mustPropose(t, leader, create("a"))
		begun := time.Now()
		wantCode(t, "to one that takes nothing", leader.Transfer(t.Context(), full.Name, "test"), cluster.CodeLagging)
		if took := time.Since(begun); took < 9*time.Second || took > 11*time.Second {
			t.Errorf("Transfer took %v, want about 10 s", took)
		}
		if !leader.IsLeader() {
			t.Error("the leader changed although the transfer failed")
		}
		mustPropose(t, leader, create("b"))
	})
}

func TestTransferWithoutALeaderReturnsNoQuorum(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 2)
		n := c.Follower()
		c.Leader().Kill()
		var q *cluster.NoQuorum
		if err := n.Transfer(t.Context(), "", "test"); !errors.As(err, &q) {
			t.Errorf("%v, want no quorum", err)
		}
	})
}

func TestDrainMovesLeadershipAndCanBeUndone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Leader()
		must(t, n.Drain(t.Context(), false, "test"))
		if c.Leader() == n {
			t.Error("the node is still the leader after Drain")
		}
		wantAgreed(t, c)
		draining := func() bool {
			for _, m := range c.Leader().Members(t.Context()) {
				if m.ID == n.Name {
					return m.Draining
				}
			}
			return false
		}
		if !draining() {
			t.Error("Members does not show the node as draining")
		}
		if err := n.Drain(t.Context(), true, "test"); err != nil || draining() {
			t.Errorf("undo: %v, draining %v", err, draining())
		}
	})
}

func TestMembersStatusAndCallWorkOnEveryNode(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for _, n := range c.Nodes {
			roles := map[string]int{}
			for _, m := range n.Members(t.Context()) {
				roles[m.Role]++
				if !m.Voter || m.Version != "test" || m.Address == "" {
					t.Errorf("%+v", m)
				}
			}
			if roles["leader"] != 1 || roles["follower"] != 2 {
				t.Errorf("%s sees %v", n.Name, roles)
			}
			s := n.Status(t.Context())
			if s.Leader != c.Leader().Name || len(s.Problems) != 0 || s.ClusterID == "" {
				t.Errorf("status %+v", s)
			}
		}
		a, b := c.Nodes[0], c.Nodes[1]
		b.Handle("echo", echo)
		got, err := a.Call(t.Context(), b.Name, "echo", []byte("x"))
		if err != nil || string(got) != a.Name+":x" {
			t.Errorf("call: %q, %v", got, err)
		}
		_, err = b.Call(t.Context(), a.Name, "echo", nil)
		wantCode(t, "no such method", err, cluster.CodeUnknownMethod)
	})
}

func echo(_ context.Context, from string, body []byte) ([]byte, error) {
	return []byte(from + ":" + string(body)), nil
}

// The history records who requested a join or removal, and the log records who requested a transfer, regardless of
// which node received the request.
func TestMembershipChangesRecordTheRequester(t *testing.T) {
	bubble(t, func(t *testing.T) {
		log := &logText{}
		c := clustertest.New(t, 3, func(cfg *cluster.Config) { cfg.Log = hclog.New(&hclog.LoggerOptions{Output: log}) })
		first := func(kind fsm.Kind, id string) string { // the requester of a change in the node's latest membership
			changes, _ := c.Nodes[0].View().History.After(0)
			was, from := false, ""
			for _, change := range changes {
				if change.Kind == fsm.KindDropMember && change.Name == id {
					was = false
				}
				if change.Kind == kind && change.Name == id && (!was || kind == fsm.KindDropMember) {
					was, from = true, change.From
				}
			}
			return from
		}
		check := func(what, got, want string) {
			t.Helper()
			if got != want {
				t.Errorf("%s: requester = %q, want %q", what, got, want)
			}
		}
		mustPropose(t, c.Leader(), addToken("root", fsm.RoleCluster))
		joinToken(c, "guest")
		n := c.Add(func(cfg *cluster.Config) { cfg.JoinToken = "guest" })
		c.WaitReady()
		self := "peer " + n.Address + " node:n4 token:guest"
		check("a node that joins", first(fsm.KindSetMember, "n4"), self)

		caller, stays := "http 10.0.9.9:4711 cert:ada", c.Follower()
		if stays == n {
			stays = without(without(c.Nodes, n), c.Leader())[0]
		}
		wantCode(t, "remove", second(stays.Remove(t.Context(), "n4", false, caller)), "")
		check("a node that was removed", first(fsm.KindDropMember, "n4"), caller)
		waitRemoved(c, n)
		mustPropose(t, c.Leader(), fsm.DropToken{Name: "root"})
		wantCode(t, "join", n.Join(t.Context(), c.Nodes[0].Address, caller), "")
		check("a node that was told to join", first(fsm.KindSetMember, "n4"), "peer "+n.Address+" node:n4, asked by "+caller)
		wantCode(t, "leave", n.Leave(t.Context(), "http 10.0.9.9:1 token:bob"), "")
		check("a node that left", first(fsm.KindDropMember, "n4"), "http 10.0.9.9:1 token:bob")
		c.Nodes = c.Nodes[:3]
		wantCode(t, "transfer", stays.Transfer(t.Context(), "", caller), "")
		wantCode(t, "drain", stays.Drain(t.Context(), false, caller), "")
		if err := log.holds(`leadership transfer requested: to="another node" from="`+caller, `draining: from="`+caller, `node removed: node=n4 online=true forced=false from="`+caller); err != nil {
			t.Error(err)
		}
		n.Stop()
	})
}

func second[T any](_ T, err error) error { return err }

// While the node catches up, it replays the record of its former membership, whose NonVoter setting must not win.
func TestJoiningAgainAppliesTheNonVoterSetting(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		leader, n := c.Leader(), c.Add()
		c.WaitVoters(2)
		for round, nonVoter := range []bool{true, false} {
			for i := range 700 {
				mustPropose(t, leader, create(fmt.Sprint(round, "-", i)))
			}
			must(t, n.Leave(t.Context(), "test"))
			time.Sleep(time.Second) // time for its Raft instance to stop
			if _, err := n.Propose(t.Context(), create("x"), "test"); err == nil || !strings.HasPrefix(err.Error(), "no quorum: node n2 left") {
				t.Errorf("Propose after leaving = %v, want an error that the node left", err)
			}
			n.Stop()
			n.Config.NonVoter = nonVoter
			n.Restart()
			must(t, n.Join(t.Context(), leader.Address, "test"))
			time.Sleep(5 * time.Second)
			member, _ := leader.View().Member(n.Name)
			if member.NonVoter != nonVoter || !slices.Contains(leader.View().Servers, fsm.Server{ID: n.Name, Voter: !nonVoter}) {
				t.Fatalf("joined with NonVoter %t: %+v in %+v", nonVoter, member, leader.View().Servers)
			}
		}
	})
}

// The nodes are stopped at different points within the gossip interval.
func TestGossipAnnouncesAStoppedNodePromptly(t *testing.T) {
	needs.Time(t)
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		for i := range 10 {
			time.Sleep(5*time.Second + time.Duration(i)*100*time.Millisecond)
			stopped, began := c.Follower(), time.Now()
			stopped.Stop()
			c.Wait("gone for all", func() error {
				for _, n := range c.Nodes {
					if n != stopped && n.Alive(stopped.Name) {
						return fmt.Errorf("alive for %s", n.Name)
					}
				}
				return nil
			})
			if took := time.Since(began); took > 500*time.Millisecond {
				t.Errorf("stop %d: gossip took too long to report it: %v", i, took)
			}
			stopped.Restart(c.Leader().Address)
			c.WaitReady()
		}
	})
}

func TestNodeThatLeftKnowsWhenItLastHeardALeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Follower()
		time.Sleep(time.Minute)
		if age, ever := c.Leader().LastContact(); age != 0 || !ever {
			t.Errorf("on the leader: %v, %t; want 0", age, ever)
		}
		must(t, n.Leave(t.Context(), "test"))
		time.Sleep(time.Minute)
		if age, ever := n.LastContact(); !ever || age < time.Minute-time.Second || age > time.Minute+time.Second {
			t.Errorf("LastContact = %v, %t; want a minute", age, ever)
		}
		n.Stop()
		n.Start()
		if age, ever := n.LastContact(); ever {
			t.Errorf("after a restart: %v, want no contact", age)
		}
	})
}

func TestFollowerKnowsWhenItLastHeardALeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := c.Follower()
		c.Network.Isolate(n.Name, c.Names()...)
		time.Sleep(time.Minute)
		if age, ever := n.LastContact(); !ever || age < time.Minute-time.Second || age > time.Minute+time.Second {
			t.Errorf("LastContact = %v, %t; want a minute", age, ever)
		}
		n.Stop()
		n.Start()
		time.Sleep(time.Minute)
		if age, ever := n.LastContact(); ever {
			t.Errorf("after a restart without a leader: %v, want no contact", age)
		}
	})
}
