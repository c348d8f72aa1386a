package command_test

import (
	"testing"

	"floe/cmd/node/internal/cli"
	"floe/cmd/node/internal/cli/clitest"
)

func TestMain(m *testing.M) {
	clitest.Main(m, clitest.Program{Main: cli.Main, Run: cli.Run, Commands: cli.Commands})
}
