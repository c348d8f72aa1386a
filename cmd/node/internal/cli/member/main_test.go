package member_test

import (
	"testing"

	"floe/cmd/node/internal/cli"
	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest/needs"
)

func TestMain(m *testing.M) {
	clitest.Main(m, clitest.Program{Main: cli.Main, Run: cli.Run, Commands: cli.Commands})
}

func TestScripts(t *testing.T) {
	needs.Time(t)
	clitest.RunScripts(t)
}
