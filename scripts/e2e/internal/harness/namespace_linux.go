package harness

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// InOwnNetwork runs the calling test or subtest again in a new network namespace, and calls body there. A skip inside
// body would look like a pass, so check other needs before the call.
func InOwnNetwork(t *testing.T, body func()) {
	t.Helper()
	const inside = "FLOE_TEST_OWN_NETWORK"
	if os.Getenv(inside) == t.Name() {
		RunTool(t, "ip", "link", "set", "lo", "up")
		body()
		return
	}
	needs.Root(t, "a network namespace")
	needs.Tool(t, "ip")
	needs.Tool(t, "nft")
	peers.Program(t)

	onlyThisTest := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.Command(os.Args[0], "-test.run="+onlyThisTest, "-test.timeout=10m")
	cmd.Env = append(os.Environ(), inside+"="+t.Name(), "FLOE_TEST_BINARY="+floetest.Binary())
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}

// RunTool runs a program, and fails the test unless it succeeds.
func RunTool(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%q: %v: %s", args, err, out)
	}
}
