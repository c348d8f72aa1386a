package membership

import (
	"io"
	"testing"

	"floe/cluster/internal/rpc"
	"floe/fsm"
)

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
			steps: "KeepAccess", err: rpc.CodeInvalid},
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
			refused := test.err == rpc.CodeInvalid
			equal(t, "refused", rpc.CodeOf(err) == rpc.CodeInvalid, refused)
			if refused {
				wantError(t, err, "stop the cluster and node n4")
				wantError(t, err, "restore into new ones")
				wantError(t, err, "stop node n4, move this directory aside")
				wantError(t, err, "start it with --join (and --join-token-file")
			}
		})
	}
}
