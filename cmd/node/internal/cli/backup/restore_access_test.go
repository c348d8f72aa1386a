package backup

import (
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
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
