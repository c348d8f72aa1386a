package membership

import (
	"errors"
	"io"
	"strings"
	"testing"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

func TestFailedRejoinNamesARestoredClusterOnlyIfItsOwnHasNoLeader(t *testing.T) {
	restored := discovery.Hello{ID: "n2", State: logstore.Member, Cluster: "new", Backup: "b"}
	for name, test := range map[string]struct {
		err       error
		hellos    []discovery.Hello
		explained bool
	}{
		"restored":          {io.EOF, []discovery.Hello{restored}, true},
		"own has no leader": {io.EOF, []discovery.Hello{{State: logstore.Member, Cluster: "c"}, restored}, true},
		"own has a leader":  {io.EOF, []discovery.Hello{{State: logstore.Member, Cluster: "c", Leader: "n3"}, restored}, false},
		"own was restored":  {io.EOF, []discovery.Hello{{State: logstore.Member, Cluster: "c", Backup: "b"}}, false},
		"unrelated cluster": {io.EOF, []discovery.Hello{{State: logstore.Member, Cluster: "new"}}, false},
		"no member yet":     {io.EOF, []discovery.Hello{{Cluster: "new", Backup: "b"}}, false},
		"rejoined":          {nil, []discovery.Hello{restored}, false},
	} {
		t.Run(name, func(t *testing.T) {
			err := explainRestored(test.err, "c", test.hellos)
			if !test.explained {
				equal(t, "error", err, test.err)
				return
			}
			equal(t, "the cause is kept", errors.Is(err, test.err), true)
			wantError(t, err, "node n2 is in cluster new")
			wantError(t, err, "empty data directory with --join (and --join-token-file")
		})
	}
}

func TestLeaderTakesOnlyNewerAccessFromTheSameBackup(t *testing.T) {
	for name, test := range map[string]struct {
		ours, theirs string // the keys of the backups
		narrowed     uint64 // the cluster's is 5
		arrange      func(*fakeCluster)
		steps, err   string
	}{
		"newer":          {ours: "k", theirs: "k", narrowed: 6, steps: "KeepAccess"},
		"equal":          {ours: "k", theirs: "k", narrowed: 5},
		"another backup": {ours: "k", theirs: "other", narrowed: 6},
		"no backup":      {narrowed: 6},
		"Raft fails":     {ours: "k", theirs: "k", narrowed: 6, arrange: failing("KeepAccess", io.EOF), steps: "KeepAccess", err: "EOF"},
		"changed since": {ours: "k", theirs: "k", narrowed: 6, arrange: failing("KeepAccess", &fsm.Refusal{Kind: fsm.ErrChanged}),
			steps: "KeepAccess", err: "start it with --join (and --join-token-file"},
	} {
		run(t, name, func(t *testing.T) {
			c := newCluster(t, fsm.ProgramVersion, "v").arrange(test.arrange)
			kept := c.View().KeptAccess()
			kept.Restoration = fsm.Restoration{Key: test.theirs, Kept: fsm.Recency{Narrowed: test.narrowed}}
			view := &fsm.View{}
			view.Restoration = fsm.Restoration{Key: test.ours, Kept: fsm.Recency{Narrowed: 5}}
			c.View = func() *fsm.View { return view }

			err := c.keepNewerAccess(t.Context(), JoinRequest{ID: "n4", Restored: kept})
			c.wantSteps(test.steps)
			wantError(t, err, test.err)
			equal(t, "refused", rpc.CodeOf(err) == rpc.CodeInvalid, strings.Contains(test.err, "--join"))
		})
	}
}
