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

// dir finds scripts/peers by searching upwards from the working directory. The path of this source file is unusable,
// because -trimpath removes it.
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
			return "", errors.New("scripts/peers is not in any parent directory of the test")
		}
		at = up
	}
}

// build rebuilds icepeer if it is older than its sources, once per test binary. A file lock serializes concurrent
// builds.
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

// Program returns the path of icepeer, our C++ client built on stock Ice, and builds it if necessary. Run it without
// arguments to see its usage.
func Program(t testing.TB) string {
	t.Helper()
	return must(t, build)
}

// python finds an interpreter that has the Ice module. It prefers Debian's, which others on the PATH may shadow.
var python = sync.OnceValues(func() (string, error) {
	for _, name := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(name, "-c", "import Ice, IceStorm").Run() == nil {
			return name, nil
		}
	}
	return "", missingError("Ice for Python")
})

// node finds Node.js, and checks that the packages in the js directory are installed.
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

// Node returns the path of Node.js. It requires the packages in the js directory to be installed.
func Node(t testing.TB) string {
	t.Helper()
	return must(t, node)
}

// must skips the test if a program is not installed, and fails it if the program cannot be built.
// PythonWithIce returns the path of a Python interpreter that has the Ice module.
func PythonWithIce(t testing.TB) string {
	t.Helper()
	return must(t, python)
}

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

// script returns the path of a file under scripts/peers.
func script(t testing.TB, name ...string) string {
	t.Helper()
	return filepath.Join(append([]string{must(t, dir)}, name...)...)
}

// Language is the programming language of a client.
type Language string

// The supported languages. JavaScript can only publish; js/publisher.js explains why.
const (
	CPP        Language = "c++"
	Python     Language = "python"
	JavaScript Language = "javascript"
)

// command returns the program for a role, "publish" or "subscribe", and its arguments.
func command(t testing.TB, l Language, role string, s Service) (path string, args []string) {
	t.Helper()
	file := map[string]string{"publish": "publisher", "subscribe": "subscriber"}[role]
	switch {
	case l == CPP:
		path, args = must(t, build), []string{role, "--manager", s.Manager}
	case l == Python:
		path, args = must(t, python), []string{script(t, "py", file+".py"), "--manager", s.Manager}
	case l == JavaScript && role == "publish":
		if s.WS == "" {
			t.Fatal("peers: JavaScript needs a service that listens on ws")
		}
		path, args = must(t, node), []string{script(t, "js", file+".js"), "--manager", s.WS}
	default:
		t.Fatalf("peers: no program to %s in %s", role, l)
	}
	return path, append(args, s.Properties...)
}
