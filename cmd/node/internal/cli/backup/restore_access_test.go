package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cluster"
	"floe/cluster/datadir"
	"floe/cmd/node/internal/cli/clitest"
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/backup"
)

func TestRestoreSaysWhoseAccessTheDirectoryHas(t *testing.T) {
	const taken, leftOut, kept = "floe token add rescue --role cluster --data /", "the backup's access was left out: ", "stay as they were"
	for _, restrict := range []string{
		"access grant cert:app --publish a --yes", "cert revoke " + strings.Repeat("5a", 16), "token add root --role cluster",
	} {
		_, address := clitest.StartNode(t)
		file := filepath.Join(t.TempDir(), "backup")
		secret, _ := clitest.MustRun(t, address, strings.Fields(restrict)...)
		args := []string{"backup", file}
		if strings.HasPrefix(restrict, "token") {
			args = append(args, "--token-file", clitest.WriteTemp(t, "token", secret))
		}
		clitest.MustRun(t, address, args...)
		startedEmpty, _ := stoppedNode(t)
		for _, data := range []string{startedEmpty, filepath.Join(t.TempDir(), "missing")} {
			for _, step := range []struct{ flag, want string }{{"--with-access=false", leftOut}, {"--yes", taken}, {"--yes", kept}} {
				wantOutput(t, 0, map[string]bool{
					taken: step.want == taken, leftOut: step.want == leftOut, kept: step.want == kept, "widens access": false,
					"restore the same file on any other node": true,
				}, "restore", file, "--yes", "--data", data, step.flag)
				state, err := cluster.ReadState(data)
				must(t, err)
				if state.RestrictsAccess() == (step.want == leftOut) {
					t.Errorf("%s, %+v: restricts access = %t", restrict, step, state.RestrictsAccess())
				}
			}
		}
	}
}

func TestRestoreKeepsTheGossipKeysOnlyOfADirectoryThatContinuesTheBackup(t *testing.T) {
	var h accessHistory // the cluster is open
	data, file := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	h.run(t, data, func(func(string) string) {})
	older := copyOfDir(t, data)
	h.run(t, data, func(floe func(string) string) {
		floe("create saved")
		floe("backup " + file)
	})
	foreign, _ := stoppedNode(t)
	for dir, keeps := range map[string]bool{data: true, older: false, foreign: false} {
		keys := filepath.Join(dir, datadir.GossipKeys)
		must(t, os.WriteFile(keys, []byte("rotated"), 0o600))
		for range 2 { // an interrupted restore is repeated
			wantOutput(t, 0, nil, "restore", file, "--data", dir, "--yes")
			if _, err := os.Stat(keys); (err == nil) != keeps {
				t.Errorf("keeps = %t: %v", keeps, err)
			}
		}
	}
}

// outdatedNode returns the directory of a stopped node, and a later backup of its cluster in which cert:app has lost a topic.
func outdatedNode(t *testing.T) (older, file string) {
	var h accessHistory
	data, file := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	h.run(t, data, func(floe func(string) string) { floe("access grant cert:app --publish private --yes") })
	older = copyOfDir(t, data)
	h.run(t, data, func(floe func(string) string) {
		floe("access grant cert:app --publish public --yes")
		floe("backup " + file)
	})
	setBackupPeers(t, file, "")
	return older, file
}

func TestRestoreOverAnOlderDirectoryReportsOnlyTheBackupsAccess(t *testing.T) {
	older, file := outdatedNode(t)
	wantOutput(t, 0, map[string]bool{"restored 0 tokens and 1 grant": true, "kept this cluster's own": false},
		"restore", file, "--data", older, "--yes")
}

func TestBackupWithoutAccessWarnsOfAnOlderDirectory(t *testing.T) {
	older, file := outdatedNode(t)
	editBackupHeader(t, file, func(h *backup.Header) { h.Access = false })
	runKeeping(t, older, 1, "--with-access=false (over HTTP: with_access=false); nothing was changed; put the flag in restoreArgs",
		"restore", file, "--data", older, "--yes", "--flags-in", "restoreArgs")
	wantOutput(t, 0, map[string]bool{"older than the backup, which has none to replace them": true, "unlike in the backup": false},
		"restore", file, "--data", older, "--yes", "--with-access=false")
}

func TestReplacingAnOlderClusterGivesItOnlyTheBackupsAccess(t *testing.T) {
	older, file := outdatedNode(t)
	_, address := clitest.StartNode(t, "--id", "n1", "--data", older, "--stop-timeout", "100ms")
	for range 20 { // its index passes the backup's
		clitest.MustRun(t, address, "create", "later")
		clitest.MustRun(t, address, "destroy", "later", "--yes")
	}
	wantOutput(t, 0, map[string]bool{"are older than the backup": true, "unlike in the backup, cert:app gains publish on private": true},
		"restore", file, "--addr", address, "--replace", "--with-access=false", "--diff")
	wantOutput(t, 0, map[string]bool{"unlike in the backup": false, "restored 0 tokens and 1 grant": true},
		"restore", file, "--addr", address, "--replace", "--yes", "--save", filepath.Join(t.TempDir(), "saved"))
	if grants, _ := clitest.MustRun(t, address, "access", "list"); strings.Contains(grants, "private") || !strings.Contains(grants, "public") {
		t.Errorf("the grants are not the backup's: %s", grants)
	}
}

func TestEachDifferenceInAccessCounts(t *testing.T) {
	viewWith := func(grants []access.Grant, policy access.Policy, tokens ...fsm.Token) *fsm.View {
		table, err := access.NewTable(grants)
		must(t, err)
		table, err = table.WithPolicy(policy)
		must(t, err)
		return &fsm.View{Grants: table, Tokens: tokens}
	}
	revoking := func(r access.Revocation) *fsm.View {
		return viewWith(nil, access.Policy{Revoked: []access.Revocation{r}})
	}
	open := &fsm.View{}
	for want, saved := range map[string]*fsm.View{
		"needs no credentials":               viewWith(nil, access.Policy{}, fsm.Token{Name: "root", Role: fsm.RoleCluster}),
		"cert:app gains access":              viewWith([]access.Grant{{Who: "cert:app"}}, access.Policy{}),
		"every principal without a grant":    viewWith(nil, access.Policy{Deny: true}),
		"certificate 5a of cert:app is":      revoking(access.Revocation{ID: "5a", Who: "cert:app"}),
		"certificates of cert:app are valid": revoking(access.RevocationOfName("cert:app", 1, nil)),
	} {
		if fsm.SameAccess(open, saved) || !fsm.SameAccess(saved, saved) {
			t.Errorf("%s: SameAccess misses the difference", want)
		}
		if got := admittedBeyond(saved, open); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if !fsm.SameAccess(open, viewWith(nil, access.Policy{}, fsm.Token{Name: "join"})) {
		t.Error("a join token counts as access, although no backup has one")
	}
}

func TestRepeatOfAnInterruptedRestoreKeepsWhatTheFirstKept(t *testing.T) {
	var h accessHistory
	data, file := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	h.run(t, data, func(floe func(string) string) {
		h.root = floe("token add root --role cluster")
		floe("token add removed")
		floe("backup " + file)
		floe("token remove removed")
	})
	keys := filepath.Join(data, datadir.GossipKeys)
	must(t, os.WriteFile(keys, []byte("rotated"), 0o600))
	wantOutput(t, 0, nil, "restore", file, "--data", data, "--yes")
	must(t, os.Rename(filepath.Join(data, "restored"), filepath.Join(data, "restoring"))) // undoes the last step

	wantOutput(t, 0, nil, "restore", file, "--data", data, "--yes")
	state, err := cluster.ReadState(data)
	must(t, err)
	if _, err := os.Stat(keys); err != nil || len(state.Tokens) != 1 {
		t.Errorf("the tokens are %+v; the gossip keys: %v", state.Tokens, err)
	}
}
