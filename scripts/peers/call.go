package peers

import (
	"bytes"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
)

// Call runs "icepeer admin", for calls that icestormadmin cannot make. It returns the output lines and the exit code.
// If the service refuses the call, the code is 1 and the last line is `error TYPE TEXT`.
func Call(t testing.TB, s Service, words ...string) (lines []string, exit int) {
	t.Helper()
	args := append([]string{"-s", "KILL", "180", must(t, build), "admin", "--manager", s.Manager}, s.Properties...)
	cmd := exec.Command(needs.Tool(t, "timeout"), append(args, words...)...)
	var stderr bytes.Buffer
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	var ended *exec.ExitError
	if err != nil && (!errors.As(err, &ended) || ended.ExitCode() != 1) {
		t.Fatalf("icepeer admin %s: %v: %s", strings.Join(words, " "), err, stderr.Bytes())
	}
	return strings.Split(strings.TrimSuffix(string(out), "\n"), "\n"), cmd.ProcessState.ExitCode()
}

// ForeignTopic starts an Ice object that imitates a topic of another service, and returns its process and proxy. answer
// selects its response to getLinkProxy: "self", "null" or "throw". The process prints `asked` for that call, and
// `forwarded OP MODE CONTEXT BYTES` for each event.
func ForeignTopic(t testing.TB, answer string, args ...string) (p *Process, proxy string) {
	t.Helper()
	p = start(t, must(t, build), append([]string{"foreign", "--until-eof", "--answer", answer}, args...)...)
	return p, p.WaitLine("ready")
}
