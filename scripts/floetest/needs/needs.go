// Package needs skips a test that this machine or this test tier cannot run, and gives the reason. It imports no other
// package of floe, so every test can use it. docs/develop/architecture.md describes the tiers.
package needs

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"
)

// Time skips a test under -short. Use it for a test that takes more than about half a second, unless it guards a
// guarantee.
func Time(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short: the test is slow")
	}
}

// Heavy skips a test unless FLOE_TEST_HEAVY is set, as scripts/test and scripts/soak do, or a soak step is running. Use it
// for the longest process tests, so that no package takes over three minutes in a plain go test.
func Heavy(t testing.TB) {
	t.Helper()
	if os.Getenv("FLOE_TEST_HEAVY") == "" && os.Getenv("FLOE_SOAK") == "" {
		t.Skip("needs FLOE_TEST_HEAVY=1, because it takes long; scripts/test --all runs it")
	}
}

// ExitIfShort skips all tests of a package under -short. Call it from TestMain.
func ExitIfShort() {
	flag.Parse()
	if testing.Short() {
		fmt.Println("-short: all tests of this package are skipped")
		os.Exit(0)
	}
}

// Soaking reports whether the named step of scripts/soak is running. FLOE_SOAK holds that name, or 1 for every step.
func Soaking(step string) bool {
	running := os.Getenv("FLOE_SOAK")
	return running == step || running == "1"
}

// Soak skips a test unless the named step of scripts/soak is running.
func Soak(t testing.TB, step string) {
	t.Helper()
	if !Soaking(step) {
		t.Skipf("runs in scripts/soak %s, or with FLOE_SOAK=%[1]s", step)
	}
}

// Root calls [Missing] unless the test runs as root. The message is "needs root for " followed by purpose.
func Root(t testing.TB, purpose string) {
	t.Helper()
	Time(t)
	Linux(t, purpose)
	if os.Geteuid() != 0 {
		Missing(t, "root for "+purpose)
	}
}

// Linux skips a test on other systems.
func Linux(t testing.TB, purpose string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux for " + purpose)
	}
}

// Loopback calls [Missing] unless all of 127.0.0.0/8 belongs to this machine. macOS has only 127.0.0.1.
func Loopback(t testing.TB) {
	t.Helper()
	probe, err := net.Listen("tcp", "127.0.255.254:0")
	if err != nil {
		Missing(t, "loopback addresses other than 127.0.0.1: "+err.Error())
		return
	}
	probe.Close()
}

// Tool returns the path of a program, or calls [Missing] if it is not installed. Under -short it skips the test.
func Tool(t testing.TB, name string) string {
	t.Helper()
	Time(t)
	for _, dir := range []string{"", "/usr/sbin/", "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			return path
		}
	}
	Missing(t, name+"; see scripts/install-deps")
	return ""
}

// Commit skips a test unless git can read the commit. A source archive or a shallow clone may lack the commit even in
// CI, so the test is only skipped there. In a full clone, Commit calls [Missing], which fails in CI.
func Commit(t testing.TB, commit string) {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() == nil {
		return
	}
	if inFullClone() {
		Missing(t, "git, and commit "+commit)
		return
	}
	t.Skip("needs a clone with its full history")
}

// inFullClone reports whether the module is the top of a clone that is not shallow. It works without git, so that CI
// fails if git is missing.
func inFullClone() bool {
	exists := func(path ...string) bool {
		_, err := os.Stat(filepath.Join(path...))
		return err == nil
	}
	dir, _ := os.Getwd()
	for !exists(dir, "go.mod") && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return exists(dir, ".git") && !exists(dir, ".git", "shallow")
}

// Missing skips a test because this machine lacks something. The message is "needs " followed by the what parameter. If
// the environment variable CI is true, the test fails instead, so that CI cannot pass without running it.
func Missing(t testing.TB, what string) {
	t.Helper()
	if ci, _ := strconv.ParseBool(os.Getenv("CI")); ci {
		t.Fatalf("needs %s; with CI=true, no test may be skipped for that", what)
	}
	t.Skip("needs " + what)
}
