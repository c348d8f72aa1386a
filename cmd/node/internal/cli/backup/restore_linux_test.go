package cli

import (
	"os"
	"strings"
	"testing"
)

func TestTerminalIsAskedBeforeARestoreTakesOver(t *testing.T) {
	_, original := start(t)
	_, spare := start(t)
	_, beside := start(t)
	dir := t.TempDir()
	mustRun(t, original, "routes", "listeners", "add", "127.0.0.1:1")
	mustRun(t, original, "backup", dir+"/found")
	mustRun(t, original, "backup", dir+"/hidden")
	setBackupPeers(t, dir+"/hidden", "127.0.0.1:1")
	restore := func(args string) *ptyProcess {
		return startOnPTY(t, []string{"FLOE_ADDR=" + spare, "TERM=xterm"}, "floe-bin", strings.Fields("restore "+dir+"/"+args)...)
	}
	for _, flags := range []string{"", "--with-access", "--replace", "--data " + dir + "/new"} {
		s := restore("hidden " + flags)
		s.expect(`(?s)takes over these RMR applications.*127.0.0.1:1.*continue`)
		s.send("n\r")
		s.expect("nothing was changed; with --standby")
	}
	piped := startOnPTY(t, []string{"FLOE_ADDR=" + spare}, "sh", "-c", "floe-bin restore - < "+dir+"/hidden")
	piped.expect(`continue\?`)
	piped.send("n\r")
	piped.expect("nothing was changed")
	if _, err := os.Stat(dir + "/new"); err == nil {
		t.Error("a declined restore has created the directory")
	}
	restore("hidden --standby").expect("is in standby") // which shows that the cluster was still unchanged
	restore("found --addr " + beside).expect("(?s)is running.*is in standby")
	mustRun(t, beside, "policy", "set", "orders", "--durable")
	restore("found --replace --addr " + beside).expect("(?s)changes policies: .?orders.*puts the restored cluster in standby.*continue")
	restore("hidden --yes --data " + dir + "/new").expect("applications get the routes")
}
