package floetest

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

// SkipShort skips a test under -short: one that takes seconds, or needs more than Go.
func SkipShort(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skip("-short: " + reason)
	}
}

// ExitIfShort skips a whole package of such tests. TestMain calls it.
func ExitIfShort() {
	flag.Parse()
	if testing.Short() {
		fmt.Println("-short: all tests of this package are skipped")
		os.Exit(0)
	}
}

// NeedsRoot skips a test that can't run without root, and says what it lacks; see
// [Unable].
func NeedsRoot(t testing.TB, lacks string) {
	t.Helper()
	SkipShort(t, "needs root")
	if os.Geteuid() != 0 {
		Unable(t, "not root: "+lacks)
	}
}

// Unable ends a test that can't run on this machine: it counts as skipped, for a
// reason. With CI in the environment it fails, since every test has to run there.
func Unable(t testing.TB, reason string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf("%s; with CI in the environment every test has to run", reason)
	}
	t.Skip(reason)
}
