// Package floetest runs the floe binary as child processes. Only tests import it. Start reading at [Node] and
// [Cluster].
//
// A package that uses it calls [Main] from TestMain, which builds the binary once. Each node has its own loopback
// address and uses floe's default ports, so tests can run in parallel and a node can restart at a new address. Every
// wait has a deadline, and a failed test prints the logs of its nodes. All processes exit with the test, even if the
// test binary is killed. Like t.Fatal, functions that can fail the test must be called from the test's goroutine.
package floetest

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"floe/scripts/floetest/virtual"
)

// binary is the path of the binary under test. Main sets it.
var binary string

// scratch is a directory that is removed after the last test.
var scratch string

// Binary returns the path of the binary under test. It is valid once Main is running.
func Binary() string { return binary }

// Main builds floe, runs the tests and returns their exit code. If FLOE_TEST_BINARY is set, it uses that binary instead
// of building one.
func Main(m *testing.M) int {
	raiseParallelism()
	dir, err := os.MkdirTemp("", "floetest")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	scratch = dir
	binary = os.Getenv("FLOE_TEST_BINARY")
	if binary == "" {
		if err := build(filepath.Join(dir, "floe")); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return virtual.TempInMemory{M: m}.Run()
}

// raiseParallelism allows three parallel tests per CPU unless -parallel is given, because these tests spend most of
// their time waiting.
func raiseParallelism() {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(min(3*runtime.GOMAXPROCS(0), 16))) // any number is valid
	}
}

func build(path string) error {
	root, err := moduleRoot()
	if err != nil {
		return err
	}
	cmd := exec.Command("go", "build", "-buildvcs=false", "-o", path, "./cmd/node")
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build floe: %w\n%s", err, out)
	}
	binary = path
	return nil
}

// moduleRoot returns the closest directory at or above the working directory that contains go.mod.
func moduleRoot() (string, error) {
	at, err := os.Getwd()
	for ; err == nil; at = filepath.Dir(at) {
		if _, err := os.Stat(filepath.Join(at, "go.mod")); err == nil {
			return at, nil
		}
		if at == filepath.Dir(at) {
			return "", errors.New("go.mod is not in any parent directory of the test")
		}
	}
	return "", err
}
