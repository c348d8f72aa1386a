package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// imageArchive builds the image once, unless FLOE_TEST_IMAGE names one.
var imageArchive = sync.OnceValues(func() (string, error) {
	if archive := os.Getenv("FLOE_TEST_IMAGE"); archive != "" {
		return archive, nil
	}
	archive, err := output(exec.Command("../image", "--arch", runtime.GOARCH, "--out", "../../out/test/image.tar"))
	return strings.TrimSpace(archive), err
})

// isolated reruns the calling test in new network, mount and PID namespaces, and returns true only in that inner run.
// No packet can leave the namespaces, and all their mounts and processes disappear when the test exits.
func isolated(t *testing.T) bool {
	t.Helper()
	if os.Getenv("ISOLATED_TEST") == t.Name() {
		releaseLabDisks(t)
		return true
	}
	needs.Soak(t, "chart")
	needs.Root(t, "namespaces")
	needs.Tool(t, "docker-compose")
	t.Parallel()
	archive, err := imageArchive()
	must(t, err)
	run(t, "../helm", "version") // installing it needs the network
	cmd := exec.Command("unshare", "--net", "--mount-proc", "--propagation=private", "--pid", "--kill-child",
		os.Args[0], "-test.v", "-test.timeout=15m", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "ISOLATED_TEST="+t.Name(), "FLOE_TEST_IMAGE="+archive, "TMPDIR="+t.TempDir(),
		"PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	t.Logf("\n%s", out)
	must(t, err)
	return false
}

// releaseLabDisks unmounts this namespace's copies of the disks that scripts/suite/lab has mounted. The copies would
// keep a disk busy after a test in another package has unmounted it.
func releaseLabDisks(t *testing.T) {
	t.Helper()
	for line := range strings.Lines(read(t, "/proc/self/mounts")) {
		if at := strings.Fields(line)[1]; strings.Contains(at, "/floe-lab") {
			_ = syscall.Unmount(at, syscall.MNT_DETACH) // may already be unmounted with its parent
		}
	}
}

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
