package peers

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"floe/scripts/floetest/needs"
)

// missingError names something that is not installed. A test that needs it is skipped.
type missingError string

func (e missingError) Error() string { return string(e) + ", which scripts/install-deps installs" }

// lookPaths returns a missingError for the first program that is not on the PATH.
func lookPaths(programs ...string) error {
	for _, name := range programs {
		if _, err := exec.LookPath(name); err != nil {
			return missingError(name)
		}
	}
	return nil
}

// dir returns the folder of this package's scripts: that of the module the test belongs to. (The path of this source
// file would not do, as -trimpath hides it.)
func dir() (string, error) {
	at, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		scripts := filepath.Join(at, "scripts", "peers")
		if _, err := os.Stat(filepath.Join(scripts, "build")); err == nil {
			return scripts, nil
		}
		up := filepath.Dir(at)
		if up == at {
			return "", errors.New("scripts/peers is in no parent folder of the test")
		}
		at = up
	}
}

// build makes icepeer where it is older than its sources, once per test binary; builds of several take turns.
var build = sync.OnceValues(func() (string, error) {
	at, err := dir()
	if err != nil {
		return "", err
	}
	if err := lookPaths("slice2cpp", "g++", "make", "flock"); err != nil {
		return "", err
	}
	if _, err := os.Stat("/usr/include/IceStorm/IceStorm.h"); err != nil {
		return "", missingError("Ice for C++")
	}
	if out, err := exec.Command(filepath.Join(at, "build")).CombinedOutput(); err != nil {
		return "", fmt.Errorf("scripts/peers/build: %w:\n%s", err, out)
	}
	return filepath.Join(at, "out", "icepeer"), nil
})

// Program is the path of icepeer, a stock Ice program in C++; without arguments it says what it can do. It is built
// where it has to be.
func Program(t testing.TB) string {
	t.Helper()
	return must(t, build)
}

// python finds an interpreter that has Ice: Debian's, before others that shadow it.
var python = sync.OnceValues(func() (string, error) {
	for _, name := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(name, "-c", "import Ice, IceStorm").Run() == nil {
			return name, nil
		}
	}
	return "", missingError("Ice for Python")
})

// node finds Node.js with Ice for JavaScript beside our program.
var node = sync.OnceValues(func() (string, error) {
	at, err := dir()
	if err != nil {
		return "", err
	}
	path, err := exec.LookPath("node")
	if err != nil {
		return "", missingError("Node.js")
	}
	if _, err := os.Stat(filepath.Join(at, "js", "node_modules", "ice")); err != nil {
		return "", missingError("Ice and NATS for JavaScript")
	}
	return path, nil
})

// Node returns the path of Node.js, once the packages of the folder js are installed.
func Node(t testing.TB) string {
	t.Helper()
	return must(t, node)
}

// must skips the test if a program is not installed, and fails it if the program cannot be built.
func must(t testing.TB, find func() (string, error)) string {
	t.Helper()
	needs.Time(t)
	path, err := find()
	if missing, ok := errors.AsType[missingError](err); ok {
		needs.Missing(t, missing.Error())
	}
	if err != nil {
		t.Fatalf("peers: %v", err)
	}
	return path
}

// script returns the path of a file in this folder.
func script(t testing.TB, name ...string) string {
	t.Helper()
	return filepath.Join(append([]string{must(t, dir)}, name...)...)
}
