package backup

import (
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/backup"
)

const (
	adviceToRepeat = "no tokens, grants or revocations; repeat this restore with --with-access before you start the node"
	keepsItsOwn    = "keeps its own"
)

func TestRestoreAdvisesWithAccessUntilTheDirectoryRestrictsAccess(t *testing.T) {
	for _, restrict := range []string{
		"access grant cert:app --publish a --yes", "cert revoke " + strings.Repeat("5a", 16),
	} {
		_, address := clitest.StartNode(t)
		file := filepath.Join(t.TempDir(), "backup")
		clitest.MustRun(t, address, strings.Fields(restrict)...)
		clitest.MustRun(t, address, "backup", file)
		startedEmpty, _ := stoppedNode(t)
		for _, data := range []string{startedEmpty, filepath.Join(t.TempDir(), "missing")} {
			for _, step := range []struct{ flag, want, unwanted string }{
				{"--with-access=false", adviceToRepeat, keepsItsOwn},
				{"--with-access", "may work again", "repeat this restore"},
				{"--with-access=false", keepsItsOwn, adviceToRepeat},
			} {
				_, out, errs := clitest.RunPatiently(t, nil, "restore", file, "--yes", "--data", data, step.flag)
				if !strings.Contains(errs, step.want) || strings.Contains(errs, step.unwanted) {
					t.Errorf("%s, %+v: got %s", restrict, step, errs)
				}
				if !strings.Contains(out, "restore the same file on any other node") {
					t.Errorf("%s, %+v: got %s", restrict, step, out)
				}
			}
		}
	}
}

func TestDirAccessWarningNamesWhatIsMissingAndARemedyThatWorks(t *testing.T) {
	for _, test := range []struct {
		source           backup.Header
		restricted, open bool
		want             string
	}{
		{source: backup.Header{Access: true, Tokens: 1}, want: "had 1 token and 0 grants, but this directory has " + adviceToRepeat},
		{source: backup.Header{Access: true, Deny: true}, want: "had the access default deny, but"},
		{source: backup.Header{Access: true, Revoked: 1}, want: "had 1 revoked certificate, but"},
		{source: backup.Header{Tokens: 1}, want: "restore a backup that was taken with the role cluster"},
		{source: backup.Header{Access: true, Tokens: 1}, restricted: true, open: true, want: "its API is open"},
		{source: backup.Header{Access: true, Tokens: 1}, restricted: true, want: "0 grants); if the directory's are not"},
		{open: true, want: "turns on authentication; wait with that"},
		{restricted: true, want: ""},
	} {
		result := restoreResult{restricted: test.restricted}
		result.Access = &api.RestoredAccess{Open: test.open}
		got := dirAccessWarning(test.source, result, false)
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%+v: got %q", test, got)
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
		"restore", file, "--data", older, "--yes", "--with-access")
}

func TestBackupWithoutAccessWarnsOfAnOlderDirectory(t *testing.T) {
	older, file := outdatedNode(t)
	editBackupHeader(t, file, func(h *backup.Header) { h.Access = false })
	wantOutput(t, 0, map[string]bool{"older than the backup, which has none to replace them": true, "unlike in the backup": false},
		"restore", file, "--data", older, "--yes")
}

func TestReplacingAnOlderClusterNamesWhomItStillAdmits(t *testing.T) {
	older, file := outdatedNode(t)
	_, address := clitest.StartNode(t, "--id", "n1", "--data", older, "--stop-timeout", "100ms")
	for range 20 { // its index passes the backup's
		clitest.MustRun(t, address, "create", "later")
		clitest.MustRun(t, address, "destroy", "later", "--yes")
	}
	wantOutput(t, 0, map[string]bool{"are older than the backup": true, "unlike in the backup, cert:app gains publish on private": true},
		"restore", file, "--addr", address, "--replace", "--with-access", "--diff")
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
		if sameAccess(open, saved) || !sameAccess(saved, saved) {
			t.Errorf("%s: sameAccess misses the difference", want)
		}
		if got := admittedBeyond(saved, open); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if !sameAccess(open, viewWith(nil, access.Policy{}, fsm.Token{Name: "join"})) {
		t.Error("a join token counts as access, although no backup has one")
	}
}
