package deploy

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
)

// isolationIP is the address of the bridge host0 and of the name server inside the isolation.
const isolationIP = "10.99.0.1"

// inIsolation reruns the calling top-level test under the script isolate, and returns true only in that inner run.
// The outer run first calls prepare, which must download and build all that the test needs, because the isolation has
// no route out. prepare can pass values to the inner run with t.Setenv.
func inIsolation(t *testing.T, prepare func()) bool {
	t.Helper()
	if os.Getenv("FLOE_ISOLATED_TEST") == t.Name() {
		return true
	}
	needs.Root(t, "namespaces and cgroups")
	needs.Tool(t, "dnsmasq")
	prepare()
	pattern := flag.Lookup("test.run").Value.String()
	subtests := regexp.MustCompile(`/.*`).FindString(pattern)
	args := []string{os.Args[0], "-test.v", "-test.run=^" + t.Name() + "$" + subtests}
	if deadline, ok := t.Deadline(); ok { // the inner run times out first, so that its stacks are the ones shown
		args = append(args, "-test.timeout="+(time.Until(deadline)*19/20).String())
	}
	cmd := exec.Command("./isolate", args...)
	cmd.Env = append(os.Environ(), "FLOE_ISOLATED_TEST="+t.Name())
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{}, syscall.SIGTERM)
	must(t, cmd.Run())
	return false
}

// daemon starts a part of an engine inside the isolation, which also stops it. If the test fails, the end of its output
// is logged.
func daemon(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	log, err := os.CreateTemp("", filepath.Base(name))
	must(t, err)
	defer log.Close()
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = log, log
	must(t, cmd.Start())
	t.Cleanup(func() {
		if t.Failed() {
			text := read(t, log.Name())
			t.Logf("%s:\n%s", name, text[max(0, len(text)-2500):])
		}
	})
	return cmd
}
