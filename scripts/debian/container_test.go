package debian

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/linux"
)

// waitTimeout limits every wait, except for the installation of the base system.
const waitTimeout = 90 * time.Second

// container is a fresh Debian system with systemd, on a tmpfs and with an isolated network.
type container struct {
	t          *testing.T
	name, root string
	nspawn     *exec.Cmd
	exited     chan struct{} // closed when nspawn has exited
	log        bytes.Buffer  // console output; read it only after exited is closed
	init       string        // pid of the container's systemd
}

// newContainer creates a container without booting it. The container is removed when the test finishes.
func newContainer(t *testing.T) *container {
	t.Helper()
	c := &container{t: t, name: fmt.Sprintf("floe-test-%d", os.Getpid()), root: filepath.Join(t.TempDir(), "root")}
	if err := os.Mkdir(c.root, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := linux.MountTmpfs(c.root, "mode=755"); err != nil {
		t.Fatalf("mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(c.root, 0); err != nil {
			t.Errorf("unmount %s: %v", c.root, err)
		}
	})
	// mmdebstrap builds the same system as debootstrap in less than half the time.
	run(t, "mmdebstrap", "--quiet", "--variant=essential", "--include=systemd-sysv,dbus,apt,ed", "--format=directory", "bookworm", c.root)
	return c
}

// launch starts systemd-nspawn in its own cgroup, so that the container's systemd does not conflict with another one.
// With --register=no and --keep-unit, nspawn does not depend on the host's systemd, if there is one.
const launch = `
for d in /sys/fs/cgroup /sys/fs/cgroup/systemd /sys/fs/cgroup/unified; do
    [ -e "$d/cgroup.procs" ] || continue
    mkdir -p "$d/$1" && echo $$ >"$d/$1/cgroup.procs" || exit 1
done
exec systemd-nspawn --quiet --boot --directory="$2" --machine="$1" --private-network --register=no --keep-unit --console=read-only`

// boot starts the container and waits until systemd has started all units.
func (c *container) boot() {
	c.t.Helper()
	if c.nspawn == nil {
		c.t.Cleanup(c.halt)
	}
	c.log.Reset()
	c.nspawn, c.exited, c.init = exec.Command("sh", "-c", launch, "sh", c.name, c.root), make(chan struct{}), ""
	c.nspawn.Stdout, c.nspawn.Stderr = &c.log, &c.log
	c.nspawn.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{Setsid: true}, syscall.SIGTERM)
	if err := c.nspawn.Start(); err != nil {
		c.t.Fatal(err)
	}
	go func(cmd *exec.Cmd, exited chan struct{}) {
		_ = cmd.Wait() // the exit code is read from cmd.ProcessState
		close(exited)
	}(c.nspawn, c.exited)
	c.await("the container to be up", func() bool {
		c.init = c.findInit()
		out, _ := c.try("systemctl", "is-system-running")
		return strings.TrimSpace(out) == "running"
	})
}

// findInit returns the pid of the container's init process, or "" if it has not started yet.
func (c *container) findInit() string {
	nspawn := fmt.Sprint(c.nspawn.Process.Pid)
	b, _ := os.ReadFile(filepath.Join("/proc", nspawn, "task", nspawn, "children"))
	for _, child := range strings.Fields(string(b)) {
		if name, _ := os.ReadFile(filepath.Join("/proc", child, "comm")); string(name) == "systemd\n" {
			return child
		}
	}
	return ""
}

// reboot reboots the container from the inside. nspawn then exits with 133, which tells its parent to start it again.
func (c *container) reboot() {
	c.t.Helper()
	c.must("systemctl", "reboot")
	c.awaitExit()
	if code := c.nspawn.ProcessState.ExitCode(); code != 133 {
		c.t.Fatalf("nspawn exit code = %d, want 133 (reboot)\n%s", code, &c.log)
	}
	c.boot()
}

func (c *container) awaitExit() {
	c.t.Helper()
	select {
	case <-c.exited:
	case <-time.After(waitTimeout):
		c.t.Fatal("the container did not exit")
	}
}

// halt shuts the container down and removes its control groups.
func (c *container) halt() {
	_ = c.nspawn.Process.Signal(syscall.SIGTERM) // an orderly shutdown
	select {
	case <-c.exited:
	case <-time.After(waitTimeout):
		c.t.Error("the container had to be killed")
		_ = c.nspawn.Process.Kill()
		<-c.exited
	}
	for _, hierarchy := range []string{"", "systemd", "unified"} {
		removeGroups(filepath.Join("/sys/fs/cgroup", hierarchy, c.name))
	}
}

// removeGroups removes a cgroup and its descendants, except for those that are still in use.
func removeGroups(dir string) {
	var groups []string
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			groups = append(groups, path)
		}
		return nil
	})
	for _, g := range slices.Backward(groups) {
		_ = os.Remove(g)
	}
}

// try runs a command in the container.
func (c *container) try(args ...string) (string, error) {
	if c.init == "" {
		return "", errors.New("not booted")
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	inside := []string{"--target", c.init, "--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wd", "--", "env", "-i",
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8", "DEBIAN_FRONTEND=noninteractive"}
	out, err := exec.CommandContext(ctx, "nsenter", append(inside, args...)...).CombinedOutput()
	return string(out), err
}

// must runs a command in the container, and fails the test if the command fails.
func (c *container) must(args ...string) string {
	c.t.Helper()
	out, err := c.try(args...)
	if err != nil {
		journal, _ := c.try("journalctl", "--no-pager", "--lines=30", "--unit=floe")
		c.t.Fatalf("%s: %v\n%s\n%s", strings.Join(args, " "), err, out, journal)
	}
	return out
}

// await polls until done returns true.
func (c *container) await(what string, done func() bool) {
	c.t.Helper()
	for end := time.Now().Add(waitTimeout); !done(); {
		select {
		case <-c.exited:
			c.t.Fatalf("the container exited while the test waited for %s\n%s", what, &c.log)
		case <-time.After(100 * time.Millisecond):
		}
		if time.Now().After(end) {
			journal, _ := c.try("journalctl", "--no-pager", "--lines=50")
			c.t.Fatalf("timed out waiting for %s\n%s", what, journal)
		}
	}
}

// put copies a file into the container.
func (c *container) put(file, to string) {
	c.t.Helper()
	run(c.t, "install", "-m", "755", file, filepath.Join(c.root, to))
}

// has reports whether path exists in the container.
func (c *container) has(path string) bool {
	_, err := os.Lstat(filepath.Join(c.root, path))
	return err == nil
}

// run runs a command on the host, and fails the test if the command fails.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}
