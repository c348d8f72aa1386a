package e2e

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

func TestMain(m *testing.M) {
	needs.ExitIfShort()
	code := floetest.Main(m)
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}
