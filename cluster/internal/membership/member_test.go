package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/raftnet/rafttest"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// runOn gives the node a Raft instance, and a Leader of three voters.
func (n *node) runOn(r *raftnet.Raft) *fakeCluster {
	c := newCluster(n.t, fsm.ProgramVersion, "vvv")
	n.member.Running = func() (*raftnet.Raft, *Leader) { return r, c.Leader }
	return c
}

func TestValidJoinIsForwardedToTheLeaderOnce(t *testing.T) {
	for name, test := range map[string]struct {
		r                   JoinRequest
		state               logstore.Phase
		caller, leader, err string
	}{
		"any cluster":       {leader: "n1"},
		"this cluster":      {r: JoinRequest{Cluster: "c"}, leader: "n1"},
		"other cluster":     {r: JoinRequest{Cluster: "d"}, err: rpc.CodeOtherCluster},
		"for another node":  {caller: "n2", err: rpc.CodeInvalid},
		"invalid id":        {r: JoinRequest{ID: "n:4"}, err: rpc.CodeInvalid},
		"invalid address":   {r: JoinRequest{Address: "h"}, err: rpc.CodeInvalid},
		"not a member":      {state: logstore.Joining, err: rpc.CodeNoCluster},
		"no leader":         {err: rpc.CodeNoQuorum},
		"just elected":      {leader: "n5", err: rpc.CodeNoQuorum},
		"already forwarded": {r: JoinRequest{Forwarded: true}, caller: "n2", leader: "n1", err: rpc.CodeNoQuorum},
	} {
		run(t, name, func(t *testing.T) {
			n, r := newNode(t, cmp.Or(test.state, logstore.Member), false, JoinReply{}), test.r
			n.member.Leaders.Set(test.leader)
			r.ID, r.Address = cmp.Or(r.ID, "n4"), cmp.Or(r.Address, "h:4")
			_, err := n.member.ServeJoin(t.Context(), cmp.Or(test.caller, r.ID), r)
			wantError(t, err, test.err)
			equal(t, "forwarded", strings.Contains(n.last, `"forwarded":true`), test.err == "")
		})
	}
}

func TestOnlyTheLeaderServesChanges(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for i, r := range rafttest.Start(t, "n1", "n2") {
			n := newNode(t, logstore.Member, false, rpc.ErrNotLeader)
			c := n.runOn(r)
			_, transfer := n.member.ServeTransfer(t.Context(), "n2", transferRequest{ID: "n3"})
			_, join := n.member.ServeJoin(t.Context(), "n4", JoinRequest{ID: "n4", Address: "h:4", Supports: fsm.ProgramVersion})
			_, remove := n.member.ServeRemove(t.Context(), "n2", RemoveRequest{ID: "n2", Leave: true, From: "node n2"})
			for _, err := range []error{transfer, join, remove} {
				wantError(t, err, []string{"", rpc.CodeNotLeader}[i])
			}
			for term, want := range map[uint64]string{r.CurrentTerm(): "", r.CurrentTerm() - 1: errLateJoin.Error()} {
				_, err := n.member.ServeJoin(t.Context(), "n4", JoinRequest{ID: "n4", Address: "h:4", Supports: fsm.ProgramVersion, Term: term})
				wantError(t, err, []string{want, rpc.CodeNotLeader}[i])
			}
			c.wantSteps([]string{"Offer n3, " + removed, ""}[i])
			equal(t, "origin", c.from, []string{"node n2", ""}[i])
			wantText(t, "log", n.log.String(), []string{`to=n3 from="node n2"`, ""}[i])
		}
	})
}

func TestOnlyAConfirmedLeaderDecidesWhoBelongs(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n, instances := newNode(t, logstore.Member, true, belongsReply{Member: true}), rafttest.Start(t, "n5", "n6")
		ask := func(r belongsRequest, member bool, failure string) {
			t.Helper()
			reply, err := n.member.ServeBelongs(within(t, time.Second), "", r)
			wantError(t, err, failure)
			equal(t, fmt.Sprintf("%+v is a member", r), reply.Member, member)
		}
		ask(belongsRequest{ID: "n2"}, false, rpc.CodeNotLeader)

		n.runOn(instances[1])
		ask(belongsRequest{ID: "n2"}, true, "")
		wantText(t, "request", n.last, `"forwarded":true`)
		ask(belongsRequest{ID: "n2", Forwarded: true}, false, rpc.CodeNotLeader)
		for _, leader := range []string{"", "n2", "n5"} {
			n.member.Leaders.Set(leader)
			ask(belongsRequest{ID: "n2"}, false, rpc.CodeNotLeader)
		}

		n.runOn(instances[0]).arrange(recorded(7))
		ask(belongsRequest{ID: "n2", Incarnation: 7}, true, "") // only in the applied configuration
		ask(belongsRequest{ID: "n6", Incarnation: 7}, true, "") // only in the latest
		ask(belongsRequest{ID: "n2", Incarnation: 6}, false, "")
		ask(belongsRequest{ID: "n4", Incarnation: 7}, false, "")

		n.Life.Reload(logstore.Identity{ClusterID: "c#1-x", State: logstore.Member})
		for cluster, want := range map[string]string{"c": "", "c#1-x": rpc.CodeOtherCluster, "d": rpc.CodeOtherCluster} {
			reply, err := n.member.ServeOutlived(t.Context(), "", outlivedRequest{cluster, "n2", 7})
			wantError(t, err, want)
			equal(t, "member of the recovered cluster", reply.Member, want == "")
		}

		instances[1].Gate.Isolated.Store(true)
		ask(belongsRequest{ID: "n4"}, false, "deadline")
		n.member.CheckRemoved(t.Context(), nil)
		equal(t, "an unconfirmed leader may rejoin", n.Life.MayRejoin(), true)
		instances[1].Gate.Isolated.Store(false)
		time.Sleep(time.Minute)
		instances[0].ApplyBarrier(t.Context())
		n.member.CheckRemoved(t.Context(), nil)
		equal(t, "a confirmed leader may rejoin", n.Life.MayRejoin(), false)
	})
}

func TestRemoveRetriesAndReportsAnUnknownOutcome(t *testing.T) {
	gone, done := refusal(rpc.CodeUnknownNode), Removal{Online: true}
	for name, test := range map[string]struct {
		replies []any
		err     string
		unknown bool
	}{
		"removed":         {[]any{rpc.ErrNotLeader, errDown, io.EOF, done}, "", false},
		"refused":         {[]any{refusal(rpc.CodeQuorum), done}, rpc.CodeQuorum, false},
		"never a member":  {[]any{rpc.ErrNotLeader, errDown, gone}, rpc.CodeUnknownNode, false},
		"reply lost":      {[]any{io.EOF, gone}, "", false},
		"commit in doubt": {[]any{refusal(rpc.CodeUnknown), gone}, "", false},
		"never sent":      {[]any{errDown}, "refused", false},
		"perhaps done":    {[]any{io.EOF, errDown}, "EOF", true},
	} {
		run(t, name, func(t *testing.T) {
			got, err := newNode(t, logstore.Member, false, test.replies...).member.Remove(t.Context(), RemoveRequest{ID: "n2"})
			wantError(t, err, test.err)
			equal(t, "outcome unknown", errors.As(err, new(*rpc.UnknownOutcome)), test.unknown)
			equal(t, "reply passed on", got == done, name == "removed")
		})
	}
}

func TestLosingTheLeaderCancelsOnlyARemovalBetweenOtherNodes(t *testing.T) {
	for _, test := range []struct{ id, leader, err string }{{"n2", "n1", rpc.CodeNoQuorum}, {"n5", "n1", ""}, {"n2", "n5", ""}} {
		run(t, fmt.Sprint(test), func(t *testing.T) {
			n := newNode(t, logstore.Member, false)
			n.member.Leaders.Set(test.leader)
			n.replies = []any{respond(func(ctx context.Context) any {
				n.member.Leaders.Set("")
				virtual.Wait()
				return ctx.Err()
			})}
			_, err := n.member.Remove(t.Context(), RemoveRequest{ID: test.id})
			wantError(t, err, test.err)
		})
	}
}

func TestNodeLeavesOnlyOnceItIsRemoved(t *testing.T) {
	for name, test := range map[string]struct {
		state    logstore.Phase
		reply    any
		want     lifecycle.State
		err, log string
	}{
		"removed":         {logstore.Member, Removal{}, lifecycle.Left, "", "left the cluster"},
		"already removed": {logstore.Member, refusal(rpc.CodeUnknownNode), lifecycle.Left, "", "left the cluster"},
		"refused":         {logstore.Member, refusal(rpc.CodeQuorum), lifecycle.Member, rpc.CodeQuorum, ""},
		"joining":         {logstore.Joining, Removal{}, lifecycle.Joining, rpc.CodeNotMember, ""},
		"broken disk":     {logstore.Member, Removal{}, lifecycle.Member, "identity", ""},
	} {
		run(t, name, func(t *testing.T) {
			n := newNode(t, test.state, false, test.reply)
			if name == "broken disk" {
				n.breakDisk()
			}
			wantError(t, n.member.Leave(t.Context(), RemoveRequest{From: "user"}), test.err)
			equal(t, "state", n.Life.State(), test.want)
			wantText(t, "log", n.log.String(), test.log)
		})
	}
}

func TestTransferWaitsUntilAllNodesKnowTheNewLeader(t *testing.T) {
	for name, test := range map[string]struct {
		to      string
		replies []any
		leaders []string // one for each second; the other node names n2 throughout
		err     string
		seconds time.Duration
	}{
		"any node":     {"", []any{rpc.ErrNotLeader, errDown, nil}, []string{"n1", "", "", "", "n2"}, "", 4},
		"named node":   {"n2", []any{nil}, []string{"n1", "n3", "n3", "n3", "n2"}, "", 4},
		"no agreement": {"n3", []any{nil}, []string{"n1", "n3"}, "", 3},
		"no change":    {"", []any{nil}, []string{"n1"}, rpc.CodeUnchanged, 10},
		"no leader":    {"", []any{nil}, []string{""}, rpc.CodeNoQuorum, 0},
		"unreachable":  {"", []any{errDown}, []string{"n1"}, "refused", 10},
		"reply lost":   {"", []any{io.EOF, nil}, []string{"n1"}, "EOF", 0},
	} {
		run(t, name, func(t *testing.T) {
			other := memberHello("n2")
			other.Leader = "n2"
			n, start := newNode(t, logstore.Member, false, test.replies...).meet(other), time.Now()
			n.Peers.Book.Heard("n2", "a:1")
			rafttest.Configure(n.Peers.State, raftnet.Servers{{ID: "n2"}})
			for i, leader := range test.leaders {
				time.AfterFunc(time.Duration(i)*time.Second, func() { n.member.Leaders.Set(leader) })
			}
			virtual.Wait()
			wantError(t, n.member.Transfer(t.Context(), test.to, "user"), test.err)
			equal(t, "duration", time.Since(start), test.seconds*time.Second)
		})
	}
}

func TestNodeStopsOnlyIfTheLeaderDeniesItsMembership(t *testing.T) {
	for name, test := range map[string]struct {
		replies   []any
		arrange   func(*node)
		want      lifecycle.State
		mayRejoin bool
		failure   string
	}{
		"denied":        {[]any{hang, belongsReply{}}, func(*node) {}, lifecycle.Removed, true, ""},
		"confirmed":     {[]any{belongsReply{Member: true}}, func(*node) {}, lifecycle.Member, false, ""},
		"being removed": {[]any{belongsReply{Member: true, Removing: true}}, func(*node) {}, lifecycle.Member, true, ""},
		"no leader":     {[]any{rpc.ErrNotLeader}, func(*node) {}, lifecycle.Member, true, ""},
		"leaving":       {[]any{belongsReply{}}, func(n *node) { _, _ = n.Life.BeginLeave() }, lifecycle.Leaving, false, ""},
		"left":          {[]any{belongsReply{}}, func(n *node) { _ = n.Life.Leave() }, lifecycle.Left, true, ""},
		"broken disk":   {[]any{belongsReply{}}, (*node).breakDisk, lifecycle.Member, true, "identity"},
	} {
		run(t, name, func(t *testing.T) {
			n, start, stopped := newNode(t, logstore.Member, true, test.replies...), time.Now(), false
			n.Peers.Book.Told(map[string]string{"n1": "a:1", "n2": "b:1"})
			test.arrange(n)
			n.member.CheckRemoved(t.Context(), func() { stopped = true })
			equal(t, "state", n.Life.State(), test.want)
			equal(t, "Raft stopped", stopped, test.want == lifecycle.Removed)
			equal(t, "logged", strings.Contains(n.log.String(), "was removed"), stopped)
			equal(t, "may rejoin", n.Life.MayRejoin(), test.mayRejoin)
			equal(t, "duration", time.Since(start), 0)
			wantError(t, n.failure(), test.failure)
		})
	}
}

func TestNodeStopsIfItsClusterWasRecoveredWithoutIt(t *testing.T) {
	hellos := []discovery.Hello{{Cluster: "c"}, {Cluster: "d#1-x"}, {Cluster: "c#1-x", Address: "a:1"}, {Cluster: "c#1-x", Address: "b:1"}}
	for name, test := range map[string]struct {
		state, want logstore.Phase
		reply       any
		problem     string
	}{
		"omitted":               {logstore.Member, logstore.Removed, belongsReply{}, ""},
		"omitted while joining": {logstore.Joining, logstore.Joining, belongsReply{}, ""},
		"listed":                {logstore.Member, logstore.Member, belongsReply{Member: true}, "run the same floe recover"},
	} {
		run(t, name, func(t *testing.T) {
			n, stopped := newNode(t, test.state, false, rpc.ErrNotLeader, test.reply), false
			n.member.CheckRecovered(t.Context(), hellos, func() { stopped = true })
			n.wantCalls("a:1 b:1")
			equal(t, "state", n.Life.Identity().State, test.want)
			equal(t, "Raft stopped", stopped, test.problem == "")
			equal(t, "logged", strings.Contains(n.log.String(), "recovered without"), stopped)
			wantText(t, "problem", n.Problems.Texts()["recovered"], test.problem)
		})
	}
}
