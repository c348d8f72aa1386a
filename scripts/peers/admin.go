package peers

import (
	"bytes"
	"errors"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
)

// AdminLimit is how long icestormadmin may run before it gets SIGKILL. Its calls have no timeout, and some inputs make
// it spin forever and ignore SIGTERM.
const AdminLimit = 60 * time.Second

// Admin runs the stock icestormadmin, passing each command with -e. at is a topic manager's proxy, or the HOST:PORT of
// an IceStorm/Finder. Commands that start with "--" are passed as properties. exit is -1 if the tool was killed after
// [AdminLimit].
func Admin(t testing.TB, at string, commands ...string) (stdout, stderr string, exit int) {
	t.Helper()
	args := adminTarget(at)
	for _, c := range commands {
		if strings.HasPrefix(c, "--") {
			args = append(args, c)
		} else {
			args = append(args, "-e", c)
		}
	}
	return runAdmin(t, AdminLimit, "", args)
}

// AdminScript feeds a script to the stock icestormadmin on stdin. stdout includes the banner and prompts, which
// [Unprompted] removes.
func AdminScript(t testing.TB, at, script string, properties ...string) (stdout, stderr string, exit int) {
	t.Helper()
	return runAdmin(t, AdminLimit, script, append(adminTarget(at), properties...))
}

// Unprompted removes the banner and prompts from icestormadmin's output.
func Unprompted(stdout string) string {
	if strings.HasPrefix(stdout, "Ice ") {
		_, stdout, _ = strings.Cut(stdout, "\n")
	}
	return strings.TrimPrefix(strings.NewReplacer(">>> ", "", "(cont) ", "").Replace(stdout), "\n")
}

// adminTarget returns the properties that select the target of icestormadmin. at is a proxy if it contains a space or a
// slash, and otherwise a HOST:PORT.
func adminTarget(at string) []string {
	host, port, err := net.SplitHostPort(at)
	if err != nil || strings.ContainsAny(at, " /") {
		return []string{"--IceStormAdmin.TopicManager.Default=" + at}
	}
	return []string{"--IceStormAdmin.Host=" + host, "--IceStormAdmin.Port=" + port}
}

func runAdmin(t testing.TB, limit time.Duration, stdin string, args []string) (stdout, stderr string, exit int) {
	t.Helper()
	// Unlike a Go timer, timeout(1) still works if the test binary is killed.
	seconds := strconv.FormatFloat(limit.Seconds(), 'f', 3, 64)
	cmd := exec.Command(needs.Tool(t, "timeout"),
		append([]string{"-s", "KILL", seconds, needs.Tool(t, "icestormadmin")}, args...)...)
	var out, err bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &err
	failure := cmd.Run()
	var ended *exec.ExitError
	if failure != nil && !errors.As(failure, &ended) {
		t.Fatalf("icestormadmin: %v", failure)
	}
	exit = cmd.ProcessState.ExitCode()
	if exit == 128+9 {
		exit = -1
	}
	return out.String(), err.String(), exit
}

// Call runs "icepeer admin", for calls that icestormadmin cannot make. It returns the output lines and the exit code.
// If the service refuses the call, the code is 1 and the last line is `error TYPE TEXT`.
func Call(t testing.TB, s Service, words ...string) (lines []string, exit int) {
	t.Helper()
	args := append([]string{"-s", "KILL", "180", must(t, build), "admin", "--manager", s.Manager}, s.Properties...)
	cmd := exec.Command(needs.Tool(t, "timeout"), append(args, words...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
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
