package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"floe/cluster"
	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/outfile"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/http/backup"
)

func TestRestoreIntoADirectoryTakesAccessOnlyFromABackupThatHasIt(t *testing.T) {
	_, address := clitest.StartNode(t)
	file := filepath.Join(t.TempDir(), "backup")
	clitest.MustRun(t, address, "access", "grant", "cert:app", "--publish", "a", "--yes")
	clitest.MustRun(t, address, "backup", file)
	content, err := os.ReadFile(file)
	must(t, err)
	for flag, grants := range map[string]int{"--yes": 1, "--with-access": 1, "--with-access=false": 0} {
		data := filepath.Join(t.TempDir(), "new")
		_, out, errs := clitest.RunPatiently(t, nil, "restore", file, "--data", data, "--json", flag)
		var result restoreResult
		if err := json.Unmarshal([]byte(out), &result); err != nil || result.Access == nil {
			t.Fatalf("%s: %s%s", flag, out, errs)
		}
		state, err := cluster.ReadState(data)
		must(t, err)
		if state.Grants.Len() != grants || result.Access.Grants != grants || result.Access.Open == state.HasRights() {
			t.Errorf("%s: restored %d grants, want %d; reported %+v", flag, state.Grants.Len(), grants, result.Access)
		}
		if r := state.Restoration; r.AwaitsPeers || !r.Admits(fmt.Sprintf("%x", sha256.Sum256(content))) {
			t.Errorf("%s: got %+v, want the file's hash and no wait for peers", flag, r)
		}
	}

	data := t.TempDir()
	args := []string{"restore", file, "--data", data, "--diff"}
	omitAccess := func(had backup.Header) {
		editBackupHeader(t, file, func(h *backup.Header) {
			h.Access = false
			h.Deny, h.Tokens, h.Grants, h.Revoked = had.Deny, had.Tokens, had.Grants, had.Revoked
		})
	}
	for _, had := range []backup.Header{{Deny: true}, {Tokens: 1}, {Grants: 1}, {Revoked: 1}} {
		omitAccess(had)
		runKeeping(t, data, 1, "lacks its cluster's tokens and grants", append(args, "--with-access")...)
		runKeeping(t, data, 1, "lacks its cluster's tokens and grants", args...)
	}
	wantOutput(t, 0, nil, append(args, "--with-access=false")...)
	omitAccess(backup.Header{})
	wantOutput(t, 0, nil, append(args, "--with-access")...)
}

func TestRestoreIntoADirectoryShowsWhatItTakesAway(t *testing.T) {
	const unreadable = "tokens and grants are not kept"
	data, file := stoppedNode(t)
	setBackupPeers(t, file, "")
	args := []string{"restore", file, "--data", data, "--diff"}
	wantOutput(t, 0, map[string]bool{
		"will be set aside": true, "holds 1 durable event": true, "removes topics": true, "next start with this spool": false, unreadable: false,
	}, args...)
	wantOutput(t, 0, map[string]bool{`"changes_routes"`: true}, append(args, "--json")...)
	must(t, os.Truncate(filepath.Join(data, "raft.db"), 100))
	wantOutput(t, 0, map[string]bool{unreadable: true}, args...)
}

func TestRestoredBackupOfSeveralNodesAwaitsPeers(t *testing.T) {
	_, address := clitest.StartNode(t)
	data, file := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	clitest.MustRun(t, address, "backup", file)
	editBackupHeader(t, file, func(h *backup.Header) { h.Peers += "," + memnet.RefusingAddress(t) })
	wantOutput(t, 0, nil, "restore", file, "--data", data)
	state, err := cluster.ReadState(data)
	must(t, err)
	if !state.Restoration.AwaitsPeers {
		t.Error("the restored node does not wait for its peers")
	}
}

// editBackupState changes the content of a backup file.
func editBackupState(t *testing.T, file string, edit func(*fsm.View)) {
	t.Helper()
	data, err := os.ReadFile(file)
	must(t, err)
	header, content, err := backup.Content(data)
	must(t, err)
	state, err := fsm.ReadBackup(bytes.NewReader(content))
	must(t, err)

	edit(state)
	header.ClusterVersion = state.Version
	header.Digest = state.Digest().String()
	must(t, outfile.Replace(file, func(to io.Writer) error { return backup.Write(to, header, state.WriteBackup) }))
}

func TestRestoreSaysIfARenewedTokenPreventsADowngrade(t *testing.T) {
	const warning = "restore again: floe token retire app"
	var h accessHistory
	data, old, current := t.TempDir(), filepath.Join(t.TempDir(), "old"), filepath.Join(t.TempDir(), "current")
	h.run(t, data, func(floe func(string) string) {
		h.root = floe("token add root --role cluster")
		floe("token add app --role read")
		floe("backup " + old)
		floe("backup " + current)
		floe("token renew app")
	})
	editBackupState(t, old, func(v *fsm.View) { v.Version = fsm.Version11 })

	wantOutput(t, 0, map[string]bool{"downgrade": false}, "restore", current, "--data", data, "--diff")
	wantOutput(t, 0, map[string]bool{warning: true, "retire root": false}, "restore", old, "--data", data, "--diff")
	wantOutput(t, 0, map[string]bool{warning: true}, "restore", old, "--data", data, "--yes")

	h.run(t, data, func(floe func(string) string) { floe("token retire app") })
	wantOutput(t, 0, map[string]bool{"downgrade": false}, "restore", old, "--data", data, "--yes")
	state, err := cluster.ReadState(data)
	must(t, err)
	if state.Version != fsm.Version11 {
		t.Errorf("after the advised steps, the cluster version is %d", state.Version)
	}
}

func TestRestoreNamesTheRMRApplicationsThatNeedARestart(t *testing.T) {
	const later = "restart the RMR applications that started after the backup"
	_, file := stoppedNode(t)
	wantOutput(t, 0, map[string]bool{"RMR applications": false}, "restore", file, "--data", t.TempDir())

	editBackupState(t, file, func(v *fsm.View) {
		v.Apps = []fsm.App{
			{Name: "ended:4560", Vacated: []string{"127.0.0.1:1"}, Node: "n1", Serial: 1},
			{Name: "running:4560", Control: []string{"127.0.0.1:2"}, Node: "n1", Serial: 2},
		}
	})
	wantOutput(t, 0, map[string]bool{
		"get the routes of this state: running:4560\n": true, "; restart those that run: ended:4560\n": true, "\n" + later: true,
	}, "restore", file, "--data", t.TempDir(), "--take-over")
	wantOutput(t, 0, map[string]bool{"then restart those": true, "then " + later: true}, "restore", file, "--data", t.TempDir(), "--standby")
}
