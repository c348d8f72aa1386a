package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestTerminalIsAskedBeforeARestoreTakesOver(t *testing.T) {
	_, original := clitest.StartNode(t)
	_, spare := clitest.StartNode(t)
	_, beside := clitest.StartNode(t)
	dir := t.TempDir()
	clitest.MustRun(t, original, "routes", "listeners", "add", "127.0.0.1:1")
	clitest.MustRun(t, original, "backup", dir+"/found")
	clitest.MustRun(t, original, "backup", dir+"/hidden")
	setBackupPeers(t, dir+"/hidden", "127.0.0.1:1")
	restore := func(args string) *clitest.PTYProcess {
		return clitest.StartOnPTY(t, []string{"FLOE_ADDR=" + spare, "TERM=xterm"}, "floe-bin", strings.Fields("restore "+dir+"/"+args)...)
	}
	for _, flags := range []string{"", "--with-access", "--replace", "--data " + dir + "/new"} {
		s := restore("hidden " + flags)
		s.Expect(`(?s)takes over these clients.*RMR application 127.0.0.1:1.*continue`)
		s.Send("n\r")
		s.Expect("nothing was changed; with --standby")
	}
	piped := clitest.StartOnPTY(t, []string{"FLOE_ADDR=" + spare}, "sh", "-c", "floe-bin restore - < "+dir+"/hidden")
	piped.Expect(`continue\?`)
	piped.Send("n\r")
	piped.Expect("nothing was changed")
	if _, err := os.Stat(dir + "/new"); err == nil {
		t.Error("a declined restore has created the directory")
	}
	restore("hidden --standby").Expect("is in standby") // which shows that the cluster was still unchanged
	restore("found --addr " + beside).Expect("(?s)is running.*is in standby")
	clitest.MustRun(t, beside, "policy", "set", "orders", "--durable")
	restore("found --replace --addr " + beside).Expect("(?s)changes policies: .?orders.*puts the restored cluster in standby.*continue")
	restore("hidden --yes --data " + dir + "/new").Expect("add --take-over")
	restore("hidden --take-over --data " + dir + "/new").Expect("applications get the routes")

	_, successor := clitest.StartNode(t)
	for _, target := range []string{"--addr " + successor, "--data " + dir + "/asked"} {
		s := restore("hidden " + target)
		s.Expect(`continue\?`)
		s.Send("y\r")
		s.Expect("applications get the routes")
	}
}

func TestRestoreCountsTheDurableEventsOfASeparateSpool(t *testing.T) {
	data, spool, file := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "backup")
	node, address := clitest.StartNode(t, "--data", data, "--spool-dir", spool, "--stop-timeout", "2s")
	clitest.QueueDurableEvent(t, address)
	clitest.MustRun(t, address, "backup", file)
	node.Done <- node.End()
	_, out, errs := clitest.RunContext(t.Context(), nil, "restore", file, "--data", data, "--standby", "--diff")
	if !strings.Contains(out, "holds 1 durable event") || !strings.Contains(out, "floe salvage "+spool) {
		t.Errorf("the plan: %s%s", out, errs)
	}
}

func TestRestoreCountsOnlyTheEventsThatGo(t *testing.T) {
	const removals = "removes topics: idle, orders\nremoves subscribers: billing of orders\n" +
		`backlogs set aside for floe failed replay: 1 queued event of topic "orders"`
	_, empty := clitest.StartNode(t)
	address := clitest.WithDurableBacklog(t)
	for source, discards := range map[string]bool{empty: true, address: false} {
		file := filepath.Join(t.TempDir(), "backup")
		clitest.MustRun(t, source, "backup", file)
		_, errs := clitest.Runner(t, address, t.TempDir())(1, "", "restore", "--replace", file)
		if strings.Contains(errs, removals) != discards {
			t.Errorf("discards = %t: %s", discards, errs)
		}
	}
	clitest.MustRun(t, address, "destroy", "orders") // a stopping node would wait for the backlog
}

func TestTokensWidenAccessUnlessTheyCloseAnOpenCluster(t *testing.T) {
	const gain = "token:root becomes valid, with the role cluster on all topics"
	_, source := clitest.StartNode(t)
	_, target := clitest.StartNode(t)
	_, closed := clitest.StartNode(t)
	dir := t.TempDir()
	token, own, file := filepath.Join(dir, "token"), filepath.Join(dir, "own"), filepath.Join(dir, "backup")
	_, added := clitest.MustRun(t, source, "token", "add", "root", "--role", "cluster", "--out", token)
	clitest.MustRun(t, source, "backup", file, "--token-file", token)
	clitest.MustRun(t, closed, "token", "add", "own", "--role", "cluster", "--out", own)
	env := []string{"FLOE_ADDR=" + target, "FLOE_TIMEOUT=1m"}
	s := clitest.StartOnPTY(t, env, "floe-bin", "restore", "--with-access", file, "--addr", closed, "--token-file", own)
	s.Expect(`(?s)` + gain + `.*continue\?`)
	s.Send("n\r")
	s.Expect("not confirmed")
	if _, errs := clitest.MustRun(t, closed, "restore", "--with-access", file, "--token-file", own); !strings.Contains(errs, gain) {
		t.Errorf("a script is not told of the gain: %s", errs)
	}

	_, restored := clitest.MustRun(t, target, "restore", file)
	_, _, offline := clitest.RunContext(t.Context(), nil, "restore", file, "--data", filepath.Join(dir, "data"))
	for i, errs := range []string{added, restored, offline} {
		if strings.Contains(errs, gain) {
			t.Errorf("command %d: %s", i, errs)
		}
	}
	if _, errs := clitest.MustRun(t, target, "token", "remove", "root", "--diff", "--token-file", token); !strings.Contains(errs, "needs no credentials") {
		t.Errorf("the plan of removing the last token: %s", errs)
	}
	clitest.StartOnPTY(t, env, "floe-bin", "token", "remove", "root", "--json", "--yes", "--allow-widening", "--token-file", token).
		Expect(`"removed": 1`)
}
