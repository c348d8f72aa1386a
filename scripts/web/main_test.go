package web

import (
	"os"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

func TestMain(m *testing.M) {
	needs.ExitIfShort()
	os.Exit(floetest.Main(m))
}
