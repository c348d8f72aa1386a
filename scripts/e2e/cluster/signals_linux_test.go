package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"floe/scripts/floetest"
)

// hangUp sends SIGHUP until the node logs it, which it does only once it has started.
func hangUp(t *testing.T, pid int, log func() string) {
	t.Helper()
	waitUntil(t, "log line about SIGHUP", func() bool {
		noError(t, syscall.Kill(pid, syscall.SIGHUP))
		return strings.Contains(log(), "received SIGHUP")
	})
}

func TestHangupKeepsNodeAndBacklog(t *testing.T) {
	t.Parallel()
	certs := floetest.Certs(t, "demo", []string{"node", "--id", "n1"})
	for name, flags := range map[string][]string{"plain": nil, "TLS": append(floetest.WithCerts(certs, "n1"), "--insecure=http")} {
		t.Run(name, func(t *testing.T) {
			n := floetest.StartNode(t, "n1", flags...)
			n.Must("create", "A")
			subscribeForever(t, n, "A", "A:tcp -h "+n.IP+" -p 10001")
			publishNumbered(t, n, 0, 300)
			hangUp(t, n.PID(), n.Log)
			wantNumbered(t, serveSubscribersAt(t, n.IP, nil), "A", 300)
			n.Stop()
		})
	}
}

// openOnceRead opens a named pipe for writing.
func openOnceRead(t *testing.T, path string) *os.File {
	t.Helper()
	var settings *os.File
	floetest.Eventually(t, floetest.Patience, func() (err error) { // fails until the node has opened the file
		settings, err = os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err
	})
	return settings
}

func TestHangupDoesNotEndNodeThatIsReadingItsSettings(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "floe.toml")
	noError(t, syscall.Mkfifo(path, 0o600))
	n := floetest.NewNode(t, "n1", "--config", path)
	n.Start()
	settings := openOnceRead(t, path)
	n.Signal(syscall.SIGHUP)
	noError(t, settings.Close())
	n.WaitReady()
	n.Stop()
}

func TestHangupInPlaceOfIceBoxStopsOnlyIfNohupIsOff(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1", "--icebox")
	n.Flags = append(n.Flags, "--ice-config", iceBoxConfig(t, n, t.TempDir()))
	n.Start()
	n.WaitReady()
	hangUp(t, n.PID(), n.Log)
	n.Must("create", "A")
	n.Stop()

	n.Start("--Ice.Nohup=0")
	n.WaitReady()
	n.Signal(syscall.SIGHUP)
	wantExit(t, n.AwaitEnd(), 0, "stopped; no event was left undelivered")
}

// startPiped starts a command with its stdout on a pipe. It returns the first line, and then closes the pipe.
func startPiped(t *testing.T, cmd *exec.Cmd, attributes syscall.SysProcAttr) []byte {
	t.Helper()
	attributes.Pdeathsig = syscall.SIGKILL
	cmd.SysProcAttr = &attributes
	out, err := cmd.StdoutPipe()
	noError(t, err)
	defer out.Close()
	noError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	line, err := bufio.NewReader(out).ReadBytes('\n')
	noError(t, err)
	return line
}

func TestNodeOutlivesTheReaderOfItsOutput(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	cmd := exec.Command("sh", "-c", `exec "$@" 2>&1`, "sh", floetest.Binary(), "start", "--data", n.Dir, "--bind", n.IP)
	startPiped(t, cmd, syscall.SysProcAttr{})
	waitUntil(t, "response", func() bool { return n.Floe("topics").Exit == 0 })
	n.Must("create", "A") // the node logs this
	noError(t, cmd.Process.Signal(syscall.SIGTERM))
	noError(t, cmd.Wait())
}

func TestNodeStopsCleanlyAfterStraySignalsWithItsOutputClosed(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	reader, closed, err := os.Pipe()
	noError(t, errors.Join(err, reader.Close()))
	defer closed.Close()
	cmd := exec.CommandContext(t.Context(), floetest.Binary(), "start", "--data", n.Dir, "--bind", n.IP, "--log-format", "json")
	cmd.Stdout, cmd.Stderr = closed, closed
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	noError(t, cmd.Start())
	waitUntil(t, "response", func() bool { return n.Floe("topics").Exit == 0 })
	for _, signal := range []syscall.Signal{
		syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGVTALRM,
		syscall.SIGPROF, syscall.SIGXCPU, syscall.SIGXFSZ, syscall.SIGIO, syscall.SIGPWR, syscall.SIGWINCH,
	} {
		noError(t, cmd.Process.Signal(signal))
	}
	n.Must("create", "A")
	noError(t, cmd.Process.Signal(syscall.SIGTERM))
	noError(t, cmd.Wait())
}

// A node that reads its settings from a pipe cannot stop cleanly, so only a second Ctrl-C ends it.
func TestSecondInterruptKillsUnlessItFollowsAtOnce(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "floe.toml")
	noError(t, syscall.Mkfifo(path, 0o600))
	n := floetest.NewNode(t, "n1", "--config", path)
	n.Start()
	defer openOnceRead(t, path).Close()
	pid, first := n.PID(), time.Now()
	waitUntil(t, "end of the process", func() bool { return syscall.Kill(pid, syscall.SIGINT) != nil })
	n.AwaitEnd()
	if took := time.Since(first); took < 250*time.Millisecond {
		t.Errorf("a signal killed the node %s after the first", took)
	}
}

// The systemd unit sets GOTRACEBACK=crash to tell a crash from a wrong setting.
func TestCrashAbortsWithoutCoreDump(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGQUIT, syscall.SIGABRT} {
		cmd := exec.Command("sh", "-c", `ulimit -c "$(ulimit -H -c)"; GOTRACEBACK=crash exec "$@"`, "sh",
			floetest.Binary(), "start", "--data", "data", "--bind", floetest.NewIP(t))
		cmd.Dir = t.TempDir()
		startPiped(t, cmd, syscall.SysProcAttr{})
		noError(t, cmd.Process.Signal(signal))
		err := cmd.Wait()
		if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGABRT || status.CoreDump() {
			t.Errorf("after %v: %v, want SIGABRT and no core dump", signal, err)
		}
	}
}

// openTerminal returns both ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (window io.Closer, tty *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	noError(t, err)
	t.Cleanup(func() { master.Close() })
	noError(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	noError(t, err)
	tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	noError(t, err)
	t.Cleanup(func() { tty.Close() })
	return master, tty
}

func TestDevSurvivesHangupUntilItsTerminalCloses(t *testing.T) {
	t.Parallel()
	for _, onTerminal := range []bool{false, true} {
		window, tty := openTerminal(t)
		// env undoes a nohup that the tests may run under.
		cmd := exec.Command("env", "--default-signal=HUP", "TMPDIR="+t.TempDir(),
			floetest.Binary(), "dev", "--json", "--nodes", "1", "--", "--bind", floetest.NewIP(t))
		cmd.Stdin = tty
		d := &dev{t: t, cmd: cmd}
		noError(t, json.Unmarshal(startPiped(t, cmd, syscall.SysProcAttr{Setsid: true, Setctty: onTerminal}), d))
		for _, pid := range []int{cmd.Process.Pid, d.Nodes[0].PID} {
			noError(t, syscall.Kill(pid, syscall.SIGHUP))
			d.must("create", fmt.Sprint("after", pid))
		}
		if onTerminal {
			noError(t, window.Close())
		} else {
			noError(t, cmd.Process.Signal(syscall.SIGTERM))
		}
		waitUntil(t, "removal of the data", func() bool {
			_, err := os.Stat(d.Data)
			return errors.Is(err, os.ErrNotExist)
		})
		noError(t, cmd.Wait())
	}
}
