package membership

import (
	"cmp"
	"context"
	"io"
	"os"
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
	"floe/transport/wire"
)

func TestStartingPeerIsNotAProblemAtFirst(t *testing.T) {
	port, err := wire.Listen(wire.Config{Bind: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Shutdown(t.Context())
	address := port.Addr().String()
	_, err = port.Client().Call(t.Context(), address, "cluster.hello", nil)
	all := []discovery.Probe{{Address: address, Err: err}, {Address: "h:1", Hello: discovery.Hello{Expect: 4}}}
	n := &Joiner{Settings: Settings{BootstrapExpect: 4}}
	if got := n.DescribeWait(all, 1); got != "" {
		t.Errorf("DescribeWait at first = %q, want none", got)
	}
	want := "no answer from " + address + " (it is starting or stopping); found so far: 2 of the 4 nodes that --bootstrap-expect waits for"
	if got := n.DescribeWait(all, quietAttempts); !strings.HasSuffix(got, want) {
		t.Errorf("DescribeWait later = %q, want %q", got, want)
	}
}

var accepted = JoinReply{Cluster: "d", Incarnation: 9, Addresses: map[string]string{"n9": "z:1"}}

// wantAccepted checks whether the node has replaced its data to join the cluster in the reply accepted.
func (n *node) wantAccepted(want bool) {
	n.t.Helper()
	if equal(n.t, "data deleted", n.wiped, want); want {
		address, _ := n.Peers.Book.Pick("n9")
		equal(n.t, "address of n9", address, "z:1")
		equal(n.t, "identity", n.Life.Identity(), logstore.Identity{ClusterID: "d", NodeID: "n5", State: logstore.Joining, Incarnation: "9"})
		equal(n.t, "problems", len(n.Problems.Texts()), 0)
		wantText(n.t, "log", n.log.String(), "accepted by a cluster")
	}
}

func TestBeginRetriesOnlyARefusalThatMayPass(t *testing.T) {
	for name, test := range map[string]struct {
		code     string
		rejoin   bool
		err, log string
	}{
		"no leader":           {code: rpc.CodeNoQuorum, log: `[INFO]  problem: what="can't join through c:1 yet`},
		"token":               {code: rpc.CodeToken, log: "[WARN]"},
		"token file":          {code: rpc.CodeToken, log: "after you replace that file, restart it or run floe join"},
		"duplicate":           {code: rpc.CodeDuplicate, err: "the id belongs to a member"},
		"duplicate, --rejoin": {code: rpc.CodeDuplicate, rejoin: true, log: "[WARN]"},
		"version":             {code: rpc.CodeVersion, err: "c:1 refused"},
		"other cluster":       {code: rpc.CodeOtherCluster, err: "c:1 refused"},
		"keys":                {code: rpc.CodeKeys, err: "c:1 refused"},
	} {
		run(t, name, func(t *testing.T) {
			n := newNode(t, logstore.New, test.rejoin, refusal(test.code), accepted)
			n.meet(errDown, discovery.Hello{Cluster: "c", State: logstore.Left}, memberHello("n1"))
			wantError(t, n.Begin(within(t, time.Second)), test.err)
			n.wantAccepted(test.err == "")
			wantText(t, "log", n.log.String(), test.log)
			equal(t, "requests a replacement", strings.Contains(n.last, `"replace":true`), test.rejoin)
			equal(t, "will never bootstrap", n.sawCluster.Load(), test.rejoin)
		})
	}
	run(t, "running duplicate", func(t *testing.T) {
		n := newNode(t, logstore.New, true, accepted).meet(memberHello("n5"))
		wantError(t, n.Begin(t.Context()), "which is running")
	})
}

type wrongPort struct{ error }

func (wrongPort) WrongPort() bool { return true }

func TestWaitingNodeReportsTheCauseAndTheRemedy(t *testing.T) {
	const joinOther = "restart this node with --join and the peer address (HOST:PORT) of a running member"
	const flags = "if it is a node, restart one of the two with matching flags"
	const start, waits = "; start a node there, or " + joinOther, " nodes that --bootstrap-expect waits for"
	const listAll = "; the --join list of each must name all the others"
	rejects, left := refusal(rpc.CodeInvalid), discovery.Hello{Cluster: "c", State: logstore.Left, Expect: 3}
	for name, test := range map[string]struct {
		hellos        []any
		expect        int
		rejoin, warns bool
		attempt       int
		uptime        time.Duration
		ending        string
	}{
		"only itself":         {hellos: []any{discovery.Hello{Nonce: "n5"}}, attempt: 1, warns: true, ending: "to bootstrap a new cluster"},
		"down":                {hellos: []any{errDown}, attempt: 1, uptime: startGrace, ending: "not running there)" + start},
		"down for long":       {hellos: []any{errDown}, uptime: startGrace + 1, warns: true, ending: start},
		"wrong port":          {hellos: []any{wrongPort{io.EOF}}, ending: "again; no answer from a:1 (EOF)"},
		"rejected":            {hellos: []any{rejects}, warns: true, ending: "listens there: " + flags + ", else " + joinOther},
		"both":                {hellos: []any{rejects, errDown}, warns: true, ending: "at a:1: " + flags + "; start a node at b:1, or " + joinOther},
		"all new":             {hellos: []any{newHello("n6", 0)}, warns: true, ending: "start them with --bootstrap-expect 2"},
		"none in a cluster":   {hellos: []any{left}, ending: "again; 1 of the --join nodes responded, but none is in a cluster"},
		"too few":             {hellos: []any{newHello("n6", 4), newHello("n7", 4)}, expect: 4, ending: "3 of the 4" + waits + listAll},
		"no count":            {hellos: []any{newHello("n6", 0)}, expect: 2, ending: "n6 counts only if it has --bootstrap-expect 2 too"},
		"other count":         {hellos: []any{newHello("n6", 5)}, expect: 3, ending: "5 and this one 3, and they have to be equal"},
		"enough":              {hellos: []any{newHello("n1", 2), errDown}, expect: 2, ending: waits + start},
		"--rejoin, enough":    {hellos: []any{newHello("n1", 2), errDown}, expect: 2, rejoin: true, ending: "is bootstrapped" + start},
		"--rejoin, too few":   {hellos: []any{errDown}, expect: 2, rejoin: true, ending: waits + start},
		"--rejoin, all up":    {hellos: []any{newHello("n1", 2)}, expect: 2, rejoin: true, ending: waits + listAll},
		"--rejoin alone":      {hellos: []any{errDown}, rejoin: true, ending: "not running there)" + start},
		"--rejoin, a cluster": {hellos: []any{left}, rejoin: true, ending: "will not bootstrap another"},
	} {
		run(t, name, func(t *testing.T) {
			n := newNode(t, logstore.New, test.rejoin).meet(test.hellos...)
			n.BootstrapExpect = test.expect
			time.Sleep(test.uptime)
			done, err := n.tryBegin(t.Context(), cmp.Or(test.attempt, quietAttempts))
			if got := n.Problems.Texts()["join"]; done || err != nil || !strings.HasSuffix(got, test.ending) {
				t.Errorf("done = %v, error = %v, problem = %q, want the ending %q", done, err, got, test.ending)
			}
			equal(t, "warns", strings.Contains(n.log.String(), "[WARN]"), test.warns)
		})
	}
}

func TestIdleNodeRejoinsOnlyWithTheFlag(t *testing.T) {
	n1, n2, foreign, leaderless := memberHello("n1"), memberHello("n2"), memberHello("n3"), memberHello("n4")
	foreign.Cluster, leaderless.Leader = "other", ""
	slow := respond(func(ctx context.Context) any { time.Sleep(time.Second / 2); return cmp.Or[any](ctx.Err(), n1) })
	refused := refusal(rpc.CodeNoQuorum)
	for name, test := range map[string]struct {
		rejoin          bool
		hellos, replies []any
		calls, problem  string
		takes           time.Duration
	}{
		"no flag":     {false, []any{n1}, []any{accepted}, "", "", time.Minute},
		"accepted":    {true, []any{errDown, n1, n2}, []any{accepted}, "b:1", "", 0},
		"slow member": {true, []any{foreign, leaderless, slow}, []any{refused, refused, accepted}, "a:1 b:1 c:1", "", time.Second / 2},
		"duplicate":   {true, []any{n1, n2}, []any{refusal(rpc.CodeDuplicate), accepted}, "a:1", rpc.CodeDuplicate, discovery.MaxInterval},
		"all down":    {true, []any{errDown}, nil, "", "connection refused", discovery.MaxInterval},
		"no address":  {true, nil, nil, "", "no member's address", discovery.MaxInterval},
	} {
		run(t, name, func(t *testing.T) {
			n, start := newNode(t, logstore.Removed, test.rejoin, test.replies...).meet(test.hellos...), time.Now()
			n.Problems.Set("idle", "removed")
			wantError(t, n.Idle(within(t, time.Minute)), "")
			n.wantCalls(test.calls)
			n.wantAccepted(test.rejoin && test.problem == "")
			wantText(t, "problem", n.Problems.Texts()["join"], test.problem)
			equal(t, "duration", time.Since(start), test.takes)
			equal(t, "requests a replacement", strings.Contains(n.last, "replace"), false)
		})
	}
}

func TestEnterReplacesTheDataOfAWaitingNode(t *testing.T) {
	for name, test := range map[string]struct {
		state   logstore.Phase
		wait    func(*Joiner, context.Context) error
		arrange func(*node)
		err     string
	}{
		"new": {logstore.New, (*Joiner).Begin, func(*node) {}, ""},
		"removed": {logstore.Removed, (*Joiner).Idle, func(n *node) {
			rafttest.Configure(n.Peers.State, raftnet.Servers{{ID: "n5", Voter: true}})
			n.Peers.VerifyDataIsCurrent(n.t.Context())
		}, ""},
		"identity not written": {logstore.Removed, (*Joiner).Idle, func(n *node) {
			n.breakDisk()
			wantError(n.t, os.MkdirAll(n.Dir+"/identity.json/in the way", 0o700), "") // the state can still be set aside
		}, "identity"},
		"data not deleted": {logstore.Removed, (*Joiner).Idle, func(n *node) { n.Wipe = func() error { return io.EOF } }, "EOF"},
	} {
		run(t, name, func(t *testing.T) {
			n, waited := newNode(t, test.state, false).meet(errDown), make(chan error)
			test.arrange(n)
			wantError(t, n.Enter(within(t, time.Second), accepted), "deadline")
			go func() { waited <- test.wait(n.Joiner, t.Context()) }()
			wantError(t, n.Enter(t.Context(), accepted), test.err)
			wantError(t, <-waited, test.err)
			n.wantAccepted(test.err == "")
			equal(t, "verified", n.Peers.Verified(), false)
		})
	}
}

func TestApplySendsCredentialsAndAddsARemedy(t *testing.T) {
	n := newNode(t, logstore.Left, false, refusal(rpc.CodeKeys), refusal(rpc.CodeKeys), refusal(rpc.CodeDuplicate))
	n.JoinToken, n.Keys, n.NonVoter, n.Program = "configured", keyring(t, "key"), true, "p"
	n.hellos = map[string]any{"a:1": discovery.Hello{ID: "n1", State: logstore.Member, Supports: fsm.OldestPeer - 1}}
	_, err := n.Apply(t.Context(), "a:1", "user")
	wantError(t, err, "runs only beside v0.16.0 or later")
	n.wantCalls("")

	n.hellos["a:1"] = memberHello("n1")
	for _, step := range []struct{ token, ending string }{
		{"configured", "(gossip_keys)"}, {"given", "remove that file first"}, {"given", "`floe remove n5` there first"},
	} {
		if _, err := n.Apply(t.Context(), "a:1", "user"); err == nil || !strings.HasSuffix(err.Error(), step.ending) {
			t.Errorf("error = %v, want the ending %q", err, step.ending)
		}
		wantText(t, "request", n.last, `"token":"`+step.token+`","keys":[{`)
		wantText(t, "request", n.last, `"from":"user"`)
		wantText(t, "request", n.last, `{"id":"n5","nonce":"n5","address":"n5:1","non_voter":true,"program":"p",`)
		n.UseToken("given")
		wantError(t, logstore.WriteKeys(n.Dir, logstore.Keys{Keys: [][]byte{make([]byte, 16)}}), "")
	}
}

func TestEnrolRepeatsItsRequestUntilTheNodeIsAMember(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n, start := newNode(t, logstore.Joining, false).meet(memberHello("n1")), time.Now()
		problem := func(want string) { t.Helper(); wantText(t, "problem", n.Problems.Texts()["join"], want) }
		n.hellos["z:1"] = errDown
		n.replies = []any{
			io.EOF,
			respond(func(context.Context) any { problem("EOF"); return accepted }),
			respond(func(context.Context) any { problem(""); return cmp.Or(n.Life.Admit(1), io.EOF) }),
		}
		n.Enrol(within(t, time.Minute))
		problem("")
		equal(t, "duration", time.Since(start), 3*discovery.MinInterval)
		wantText(t, "request", n.last, `"cluster":"c","incarnation":7`)
		address, _ := n.Peers.Book.Pick("n9")
		equal(t, "address of n9", address, "z:1")
	})
	for failure, reply := range map[string]any{"": hang, "the id belongs to a member": refusal(rpc.CodeDuplicate)} {
		run(t, failure, func(t *testing.T) {
			n := newNode(t, logstore.Joining, false, reply).meet(memberHello("n1"))
			n.Enrol(within(t, time.Second))
			wantError(t, n.failure(), failure)
			wantText(t, "log", n.log.String(), "")
			equal(t, "state", n.Life.State(), lifecycle.Joining)
		})
	}
}
