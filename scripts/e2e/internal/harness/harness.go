// Package harness holds the helpers that the packages under scripts/e2e share. It builds on scripts/floetest, which
// launches the nodes. Start reading at [Main] and [StartThreeNodes].
package harness

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// Duration runs step and returns how long it took.
func Duration(step func()) time.Duration {
	begun := time.Now()
	step()
	return time.Since(begun)
}

// Context returns a context that expires after [floetest.Patience].
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), floetest.Patience)
	t.Cleanup(cancel)
	return ctx
}

// ReadFile returns the contents of a file.
func ReadFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Main runs the tests of a package against the built binary and exits. A leaked goroutine fails the run.
func Main(m *testing.M) {
	needs.ExitIfShort()
	code := floetest.Main(m)
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// WriteFile writes a file that only its owner can read.
func WriteFile(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TempFile writes text to a new temporary file and returns its path.
func TempFile(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "input.txt")
	WriteFile(t, path, text)
	return path
}

// SameElements reports whether a and b are equal apart from their order.
func SameElements(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
