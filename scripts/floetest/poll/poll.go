// Package poll waits for conditions in tests. It imports nothing of floe, so the
// tests of any package can use it.
package poll

import (
	"testing"
	"time"
)

// Until polls ok until it returns true, and fails the test after a minute.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for: %s", what)
		}
	}
}
