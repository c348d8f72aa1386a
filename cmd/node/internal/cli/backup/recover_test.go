package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cluster"
	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/server"
	"floe/scripts/floetest/memnet"
	"floe/transport/http/backup"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantOutput runs a command that must end with code, and print exactly the texts that map to true.
func wantOutput(t *testing.T, code int, texts map[string]bool, args ...string) {
	t.Helper()
	got, out, errs := clitest.RunPatiently(t, nil, args...)
	if got != code {
		t.Fatalf("floe %q: exit %d, want %d: %s%s", args, got, code, out, errs)
	}
	for text, want := range texts {
		if strings.Contains(out+errs, text) != want {
			t.Errorf("floe %q: prints %q: %t, want %t: %s%s", args, text, !want, want, out, errs)
		}
	}
}

func TestRecoveryDisplacesARunningClusterOnlyWithForceOnTheCommandLine(t *testing.T) {
	data, file := stoppedNode(t)
	running := t.TempDir()
	must(t, os.CopyFS(running, os.DirFS(data)))
	_, address := clitest.StartNode(t, "--id", "n1", "--data", running, "--stop-timeout", "100ms")
	clitest.MustRun(t, address, "create", "later")
	clitest.MustRun(t, address, "backup", file)
	content, err := os.ReadFile(file)
	must(t, err)
	header, _, err := backup.Content(content)
	must(t, err)
	peers := header.Addresses() // the state may still have the former address, which comes first
	args := []string{"recover", "--data", data, "--members", "n1=" + peers[len(peers)-1], "--yes"}
	wantOutput(t, 0, nil, append(args, "--force")...) // records the running node's address as that of the voter

	runKeeping(t, data, 1, "add --force", args...)
	code, _, errs := clitest.RunPatiently(t, map[string]string{"FLOE_FORCE": "true"}, args...)
	if code != 1 || !strings.Contains(errs, "add --force") {
		t.Errorf("with FLOE_FORCE: exit %d, want a refusal: %s", code, errs)
	}
	wantOutput(t, 0, map[string]bool{"takes its nodes out of service": true}, append(args, "--force")...)
}

func TestRecoveryWarnsOfLostChangesUnreachableVotersAndRevivedAccess(t *testing.T) {
	const unreachable, revoked, revived = "cannot reach the old voters", "certificate was revoked", "valid again"
	data, _ := stoppedNode(t)
	args := []string{"recover", "--data", data, "--members", "n1=" + memnet.RefusingAddress(t)}
	wantOutput(t, 0, map[string]bool{"without this node are lost": true, "will be emptied": false}, append(args, "--yes", "--force")...)
	wantOutput(t, 1, map[string]bool{unreachable: false, revoked: false, revived: false}, args...)
	runKeeping(t, data, 2, "either --members or --skip", append(args, "--yes", "--skip", "3")...)

	must(t, os.WriteFile(filepath.Join(data, server.RevocationFile), nil, 0o600))
	wantOutput(t, 1, map[string]bool{unreachable: true, revoked: true, revived: true}, "recover", "--data", data, "--members", "n1=127.0.0.1:2")
}

func TestRecoveryStartsOverAndDiscardsOnlyOnTheCommandLine(t *testing.T) {
	data, _ := stoppedNode(t)
	alone := []string{"recover", "--data", data, "--members", "n1=" + memnet.RefusingAddress(t), "--yes", "--force"}
	wantOutput(t, 0, nil, alone...)
	runKeeping(t, data, 1, "starting over would lose its changes", append(alone, "--start-over")...)
	runKeeping(t, data, 1, "nothing to discard", "recover", "--data", data, "--discard-newer", "--yes")
	runKeeping(t, data, 2, "--start-over needs --members", "recover", "--data", data, "--start-over")
	runKeeping(t, data, 2, "takes neither", append(alone, "--discard-newer")...)

	inherited := map[string]string{"FLOE_START_OVER": "true", "FLOE_DISCARD_NEWER": "true"}
	if code, _, errs := clitest.RunPatiently(t, inherited, alone...); code != 0 {
		t.Errorf("with the flags in the environment: exit %d: %s", code, errs)
	}
}

func TestRecoveryPreviewListsNonVotersApart(t *testing.T) {
	members, err := cluster.ParseMembers("n1=a:1,h1=b:1,n2=c:1")
	must(t, err)
	var out strings.Builder
	s := &command.Session{Process: command.Process{Out: &out}}
	printRecovery(s, &cluster.Recovery{Node: "n1", Members: members, NonVoters: []string{"h1"}})
	const want = "\nvoters will be n1 at a:1, n2 at c:1\nnon-voters remain h1 at b:1\n"
	if !strings.Contains(out.String(), want) {
		t.Errorf("the preview lacks %q:\n%s", want, &out)
	}
}
