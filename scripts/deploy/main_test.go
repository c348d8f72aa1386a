package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
)

// imageArchive builds the image once, unless FLOE_TEST_IMAGE names one.
var imageArchive = sync.OnceValues(func() (string, error) {
	if archive := os.Getenv("FLOE_TEST_IMAGE"); archive != "" {
		return archive, nil
	}
	archive, err := output(exec.Command("../image", "--arch", runtime.GOARCH, "--out", "../../out/test/image.tar"))
	return strings.TrimSpace(archive), err
})

// scratch makes a directory for an isolated test. The outer test removes it, once the mounts in it are gone.
func scratch(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "")
	must(t, err)
	must(t, os.Chmod(dir, 0o755))
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t *testing.T, ok func() error) {
	t.Helper()
	floetest.Eventually(t, 3*floetest.Patience, func() error {
		err := ok()
		if err != nil {
			time.Sleep(200 * time.Millisecond) // most checks start a process
		}
		return err
	})
}

// output returns a command's stdout. The error includes its stderr.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return string(out), err
}

func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := output(exec.Command(name, args...))
	must(t, err)
	return out
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return string(text)
}

// write replaces a file atomically and returns its path.
func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path+".new", []byte(text), 0o644))
	must(t, os.Rename(path+".new", path))
	return path
}
