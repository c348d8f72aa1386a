package clitest

import (
	"context"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/virtual"
)

// Program holds the entry points of package cli. They are passed in, because a package's internal tests cannot import
// a package that imports it.
type Program struct {
	Main     func(release string)
	Run      func(ctx context.Context, args []string, std command.Process) int
	Commands func() []*command.Spec
}

var program Program

// Main runs a package's tests against p, which they can also start as the process floe-bin. Call it from TestMain.
func Main(m *testing.M, p Program) {
	program = p
	testscript.Main(virtual.TempInMemory{M: m}, map[string]func(){"floe-bin": func() { p.Main("") }})
}

// Run runs one command line in this process, and returns its exit code.
func Run(ctx context.Context, args []string, std command.Process) int {
	return program.Run(ctx, args, std)
}
