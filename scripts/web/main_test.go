package web

import (
	"os"
	"testing"

	"floe/scripts/floetest"
)

func TestMain(m *testing.M) {
	floetest.ExitIfShort()
	os.Exit(floetest.Main(m))
}
