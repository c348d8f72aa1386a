package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/raftnet/rafttest"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// round is the interval of WatchDetour.
const round = 250 * time.Millisecond

// offerDetour makes n3 offer a detour to a leader, at this node's last index plus ahead. Calls to n1 hang.
func (n *node) offerDetour(leader string, ahead uint64) {
	rafttest.Apply(n.t, n.State, fsm.Init{ClusterID: "c", Instance: "i", Version: fsm.ProgramVersion})
	n.Call = func(ctx context.Context, id, _ string, _ []byte) ([]byte, error) {
		if id == "n1" {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return json.Marshal(Detour{Peer: id, Leader: leader, Index: n.raft.LastIndex() + ahead})
	}
}

func TestDetourIsUsedOnlyIfTheFaultIsLocal(t *testing.T) {
	cutOff, hang := func(n *node) { n.Leaders.Set("") }, func(n *node) { n.hang() }
	for name, test := range map[string]struct {
		fault  func(*node)
		leader string
		ahead  uint64
		rounds int // until the detour is used, or 0 for never
		reason string
	}{
		"healthy":  {func(*node) {}, "n1", 0, 0, ""},
		"starting": {func(n *node) { n.stopped.Store(true); cutOff(n) }, "n1", 0, 0, ""},
		"cut off":  {cutOff, "n1", 0, 2, "cannot reach it"},
		"listens on loopback": {func(n *node) {
			n.Address = "127.0.0.1:7400"
			cutOff(n)
		}, "n1", 0, 2, "at 127.0.0.1:7400 (set by --bind"},
		"the peer names this node": {cutOff, "n2", 0, 0, ""},
		"full":                     {(*node).fill, "n1", 0, 1, "cannot follow it: no space"},
		"this disk hangs":          {hang, "n1", 1, 6, "hangs"},
		"all disks hang":           {hang, "n1", 0, 0, ""},
		"isolated":                 {func(n *node) { hang(n); n.raft.Gate.Isolated.Store(true) }, "n1", 0, 6, "hangs"},
		"fails without Raft": {func(n *node) {
			hang(n)
			n.stopped.Store(true)
			time.AfterFunc(4*round-1, n.halt)
		}, "n1", 0, 4, "entry 99"},
	} {
		onNode(t, name, 2, 3, func(t *testing.T, n *node) {
			n.offerDetour(test.leader, test.ahead)
			test.fault(n)
			go n.WatchDetour(t.Context())
			for i := 1; i <= 24; i++ {
				if pass(round); (n.Detour() != nil) != (test.rounds != 0 && i >= test.rounds) {
					t.Fatalf("round %d: detour = %v", i, n.Detour())
				}
			}
			if leader, reason := n.Impairment(); (leader == "n1") != (test.rounds != 0) || !strings.Contains(reason, test.reason) {
				t.Errorf("Impairment = %q, %q, want %q", leader, reason, test.reason)
			}
		})
	}
}

func TestDetourLastsAsLongAsTheFault(t *testing.T) {
	onNode(t, "follower", 2, 3, func(t *testing.T, n *node) {
		n.offerDetour("n1", 0)
		go n.WatchDetour(t.Context())
		if pass(10 * round); n.measurements.Load() > 2 {
			t.Error("a healthy node keeps checking itself")
		}
		unsent := rpc.Unsent(io.EOF)
		for i, step := range []struct {
			err    error
			detour bool
		}{{unsent, false}, {unsent, false}, {unsent, true}, {io.EOF, false}, {unsent, false}} {
			if got := n.DetourAfter(step.err); (got != nil) != step.detour {
				t.Errorf("call %d: detour = %v", i, got)
			}
			pass(round)
		}
		for _, full := range []bool{true, false} {
			n.full.Store(full)
			if pass(round); (n.Detour() != nil) != full {
				t.Errorf("full = %v: detour = %v", full, n.Detour())
			}
		}
	})
}

func TestSearchForADetourDependsOnTheCluster(t *testing.T) {
	for name, test := range map[string]struct {
		size              int
		nonVoter, offered bool
		searches          int32 // in 9 rounds
	}{
		"alone":                   {1, false, false, 0},
		"future voter":            {20, false, false, 9},
		"non-voter":               {20, true, false, 3},
		"non-voter with a detour": {20, true, true, 9},
	} {
		onNode(t, name, 2, 2, func(t *testing.T, n *node) {
			rafttest.Apply(t, n.State, fsm.Init{ClusterID: "c", Instance: "i", Version: fsm.ProgramVersion})
			rafttest.Apply(t, n.State, fsm.SetMember{Member: fsm.Member{ID: "n2", NonVoter: test.nonVoter}})
			var servers raftnet.Servers
			for i := range test.size {
				servers = append(servers, fsm.Server{ID: fmt.Sprint("n", i+2)})
			}
			rafttest.Configure(n.State, servers)
			var searches atomic.Int32
			n.Call = func(context.Context, string, string, []byte) ([]byte, error) {
				if searches.Add(1); test.offered {
					return json.Marshal(Detour{Peer: "n1", Leader: "n1"})
				}
				return nil, rpc.ErrNotLeader
			}
			n.Leaders.Set("")
			go n.WatchDetour(t.Context())
			if pass(9 * round); searches.Load() != test.searches {
				t.Errorf("%d searches, want %d", searches.Load(), test.searches)
			}
		})
	}
}

func TestRelayReportsNotLeaderOnlyIfNothingWasSent(t *testing.T) {
	for _, test := range []struct {
		leader, next string
		err, want    error
	}{
		{"n1", "n1", nil, nil},
		{"", "", nil, rpc.ErrNotLeader},
		{"n1", "n1", rpc.Unsent(io.EOF), rpc.ErrNotLeader},
		{"n1", "n1", io.EOF, io.EOF},
		{"n1", "n3", nil, context.Canceled},
	} {
		onNode(t, fmt.Sprint(test), 1, 1, func(t *testing.T, n *node) {
			n.Leaders.Set(test.leader)
			n.Call = func(ctx context.Context, id, method string, body []byte) ([]byte, error) {
				n.Leaders.Set(test.next)
				pass(0)
				return fmt.Appendf(nil, "%s %s %s", id, method, body), errors.Join(test.err, ctx.Err())
			}
			got, err := n.ServeRelay(t.Context(), "n4", []byte("x"))
			if !errors.Is(err, test.want) || err == nil && string(got) != "n1 cluster.propose x" {
				t.Errorf("ServeRelay = %q, %v", got, err)
			}
		})
	}
}
