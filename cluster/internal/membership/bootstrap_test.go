package membership

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

func lifeIn(state logstore.Phase) *lifecycle.Machine {
	return lifecycle.NewMachine("", logstore.Identity{ClusterID: "c", State: state}, false)
}

// A node that has given a promise gives no other, and does not collect promises itself, until it expires.
func TestPromisesAreExclusive(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := &Joiner{Process: lifecycle.Process{ID: "n5"}, Settings: Settings{BootstrapExpect: 3}, Life: lifeIn(logstore.New)}
		ask := func(id, nonce string) bool {
			r, err := n.ServePromise(t.Context(), id, promiseRequest{ID: id, Nonce: nonce})
			if err != nil {
				t.Error(err)
			}
			return r.Given
		}
		if ask("n7", "7") {
			t.Error("the node gave its promise to a node with a larger id")
		}
		for range 2 {
			if !ask("n2", "2") {
				t.Error("the node refused its promise, or refused to repeat it to the same process")
			}
		}
		if ask("n1", "1") || n.setCollecting(true) {
			t.Error("the node gave two promises at once")
		}
		time.Sleep(promiseTTL + time.Second)
		if !n.setCollecting(true) || ask("n1", "1") {
			t.Error("a promise did not expire, or was given while collecting")
		}
		n.setCollecting(false)
		if ask("n5", "twin") {
			t.Error("the node gave its promise to a node with its own id")
		}
		if n.BootstrapExpect = 0; ask("n1", "1") {
			t.Error("a node without --bootstrap-expect gave a promise")
		}
		n.BootstrapExpect = 3
		if n.sawCluster.Store(true); ask("n1", "1") {
			t.Error("a node that has seen a cluster gave a promise")
		}
		n.sawCluster.Store(false)
		first := ask("n1", "1")
		if time.Sleep(promiseTTL + 1); !first || !ask("n2", "2") {
			t.Error("an expired promise blocks the next one")
		}
		time.Sleep(promiseTTL + 1)
		n.Life = lifeIn(logstore.Member)
		if ask("n1", "1") {
			t.Error("a member gave a promise")
		}
	})
}

func TestBootstrapNeedsAllPromises(t *testing.T) {
	others := map[string]discovery.Hello{"n2": {Address: "h:2"}, "n3": {Address: "h:3"}}
	for _, promising := range [][]string{{}, {"h:2"}, {"h:2", "h:3"}} {
		j := &Joiner{CallAddress: func(_ context.Context, address, _ string, _ []byte) ([]byte, error) {
			return json.Marshal(promiseReply{Given: slices.Contains(promising, address)})
		}}
		if got, want := j.collectPromises(t.Context(), others, 2), len(promising) == 2; got != want {
			t.Errorf("promises from %v: enough = %v, want %v", promising, got, want)
		}
	}
}

func TestNodeThatIsTooOldCannotJoinAStateThatAwaitsItsRaise(t *testing.T) {
	for version := uint32(2); version <= fsm.ProgramVersion; version++ {
		err := new(Leader).checkVersion(&fsm.View{Version: 2}, JoinRequest{Supports: version})
		if (err == nil) != (version >= fsm.OldestPeer) {
			t.Errorf("a node with version %d: error = %v", version, err)
		}
	}
}

func TestNewNodeExitsBesideARunningNodeThatIsTooOld(t *testing.T) {
	old := discovery.Hello{ID: "n6", Nonce: "6", Cluster: "c", State: logstore.Member, Supports: fsm.OldestPeer - 1, Program: "v0.10.0"}
	run(t, "start", func(t *testing.T) {
		n := newNode(t, logstore.New, false).meet(old)
		_, err := n.tryBegin(t.Context(), 1)
		wantError(t, err, "runs floe v0.10.0")
		equal(t, "requests", len(n.targets), 0)
	})
}

func TestSmallestOfTheExpectedNodesBootstraps(t *testing.T) {
	n6, n7, given := newHello("n6", 3), newHello("n7", 3), promiseReply{Given: true}
	for name, test := range map[string]struct {
		hellos     []any
		arrange    func(*node)
		requests   int
		bootstraps bool
	}{
		"all found":          {[]any{n6, n7, errDown, newHello("n1", 5)}, nil, 2, true},
		"one missing":        {[]any{n6, errDown}, nil, 0, false},
		"smaller id":         {[]any{n6, n7, newHello("n4", 3)}, nil, 0, false},
		"a cluster exists":   {[]any{n6, n7, discovery.Hello{Cluster: "c", State: logstore.Joining, Supports: fsm.OldestPeer}}, nil, 0, false},
		"--rejoin":           {[]any{n6, n7}, func(n *node) { n.Rejoin = true }, 2, true},
		"--rejoin, one down": {[]any{n6, n7, errDown}, func(n *node) { n.Rejoin = true }, 0, false},
		"saw a cluster":      {[]any{n6, n7}, func(n *node) { n.sawCluster.Store(true) }, 0, false},
		"promise refused":    {[]any{n6, n7}, func(n *node) { n.replies = []any{given, promiseReply{}} }, 2, false},
		"promise too late": {[]any{n6, n7}, func(n *node) {
			n.replies = []any{given, respond(func(context.Context) any { time.Sleep(promiseTTL); return given })}
		}, 2, false},
		"has promised": {[]any{n6, n7}, func(n *node) {
			_, _ = n.ServePromise(n.t.Context(), "n1", promiseRequest{ID: "n1", Nonce: "1"})
		}, 0, false},
	} {
		run(t, name, func(t *testing.T) {
			n := newNode(t, logstore.New, false, given).meet(test.hellos...)
			if n.BootstrapExpect = 3; test.arrange != nil {
				test.arrange(n)
			}
			n.Problems.Set("join", "from an earlier attempt")
			done, err := n.tryBegin(t.Context(), quietAttempts)
			wantError(t, err, "")
			equal(t, "done", done, test.bootstraps)
			equal(t, "WillBootstrap", n.WillBootstrap(), test.bootstraps)
			equal(t, "problem cleared", len(n.Problems.Texts()) == 0, test.bootstraps)
			equal(t, "requests", len(n.targets), test.requests)
			equal(t, "still collecting", n.promise.collecting, false)
			if done {
				equal(t, "version", n.InitCommand().Version, n6.Supports)
			}
		})
	}
}

func TestBackupConflictNamesBothRemediesOnlyForANodeWithAnotherState(t *testing.T) {
	j := &Joiner{}
	j.Backup = "index 7 of cluster c"
	restored := discovery.Hello{ID: "n1", State: logstore.Member, Backup: j.Backup}
	empty := discovery.Hello{ID: "n2", State: logstore.New}
	equal(t, "conflict", j.backupConflict([]discovery.Hello{restored, empty}), "")

	running := discovery.Hello{ID: "n3", Address: "c:1", State: logstore.Member}
	conflict := j.backupConflict([]discovery.Hello{restored, empty, running})
	wantText(t, "conflict", conflict, "(index 7 of cluster c), but node n3 at c:1 has another state")
	wantText(t, "conflict", conflict, "first stop all nodes, then run floe restore on that one with the same file")
	wantText(t, "conflict", conflict, "run floe remove for this node there, and start it on an empty data directory with --join")
}

func TestNewNodeWithoutAJoinListBootstraps(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNode(t, logstore.New, false)
		equal(t, "WillBootstrap", n.WillBootstrap(), true)
		wantError(t, n.Begin(within(t, time.Second)), "")
		equal(t, "state", n.Life.State(), lifecycle.Bootstrapping)
		wantText(t, "log", n.log.String(), n.Life.Cluster())
		equal(t, "WillBootstrap after leaving", newNode(t, logstore.Left, false).WillBootstrap(), false)
	})
}

func TestClusterIsNotBootstrappedWhileItExpectsVoters(t *testing.T) {
	wantError(t, CheckBootstrapped(&fsm.View{}), "")
	wantError(t, CheckBootstrapped(&fsm.View{ExpectedVoters: 3, Servers: []fsm.Server{{Voter: true}, {}}}), "1 of the 3 voters")
}
