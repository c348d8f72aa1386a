package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
	"floe/transport/http/backup"
)

// openTerminal opens a pseudo-terminal. Output written to the slave can be read from the master.
func openTerminal(t *testing.T) (master, slave *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	slave, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		slave.Close()
		master.Close()
	})
	return master, slave
}

// ptyProcess is a process that runs on a pseudo-terminal.
type ptyProcess struct {
	t      *testing.T
	keys   *os.File
	screen safeBuffer
	seen   int // bytes of screen already consumed by expect
	cmd    *exec.Cmd
	ended  chan struct{}
}

// startOnPTY starts a program on a new pseudo-terminal.
func startOnPTY(t *testing.T, env []string, program string, args ...string) *ptyProcess {
	t.Helper()
	master, slave := openTerminal(t)
	s := &ptyProcess{t: t, keys: master, cmd: exec.Command(program, args...), ended: make(chan struct{})}
	s.cmd.Env = append(os.Environ(), env...)
	s.cmd.Stdin, s.cmd.Stdout, s.cmd.Stderr = slave, slave, slave
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	err := unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 40, Col: 120})
	if err == nil {
		err = s.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(&s.screen, master) }() // until the terminal is closed
	go func() {
		_ = s.cmd.Wait() // tests read the exit code from cmd.ProcessState
		close(s.ended)
	}()
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill() // fails only if the process has already exited
		<-s.ended
	})
	return s
}

// send types keys. Enter is "\r".
func (s *ptyProcess) send(keys string) {
	s.t.Helper()
	if _, err := s.keys.WriteString(keys); err != nil {
		s.t.Fatal(err)
	}
}

// expect waits until the output since the last match matches pattern.
func (s *ptyProcess) expect(pattern string) {
	s.t.Helper()
	re := regexp.MustCompile(pattern)
	floetest.Eventually(s.t, floetest.Patience, func() error {
		fresh := s.screen.String()[s.seen:]
		at := re.FindStringIndex(fresh)
		if at == nil {
			return fmt.Errorf("no %s in %q", pattern, fresh)
		}
		s.seen += at[1]
		return nil
	})
}

// expectExit waits until the process exits with code 0, and checks that it restored the terminal's mode.
func (s *ptyProcess) expectExit(before *unix.Termios) {
	s.t.Helper()
	select {
	case <-s.ended:
	case <-time.After(floetest.Patience):
		s.t.Fatalf("the process did not exit; output: %q", s.screen.String()[s.seen:])
	}
	if code := s.cmd.ProcessState.ExitCode(); code != 0 {
		s.t.Errorf("exit %d", code)
	}
	if d := cmp.Diff(before, s.mode()); d != "" {
		s.t.Errorf("the terminal mode was not restored:\n%s", d)
	}
}

// mode returns the terminal's settings.
func (s *ptyProcess) mode() *unix.Termios {
	s.t.Helper()
	mode, err := unix.IoctlGetTermios(int(s.keys.Fd()), unix.TCGETS)
	if err != nil {
		s.t.Fatal(err)
	}
	return mode
}

// onTerminal runs one command line in this process, with its output on a pseudo-terminal. If shouldStop is not nil, it
// is called with the output so far, and cancels the command by returning true.
func onTerminal(t *testing.T, env map[string]string, shouldStop func(screen string) bool, args ...string) (code int, screen string) {
	t.Helper()
	master, slave := openTerminal(t)
	lookup := func(name string) (string, bool) {
		if v, found := env[name]; found {
			return v, true
		}
		return patientEnv(name)
	}
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()
	done := make(chan int, 1)
	go func() {
		code := run(ctx, args, stdio{strings.NewReader(""), slave, slave, lookup, nil})
		fmt.Fprint(slave, "\x04end\x04")
		done <- code
	}()
	var all bytes.Buffer
	buf := make([]byte, 4096)
	for !strings.HasSuffix(all.String(), "\x04end\x04") {
		n, err := master.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(buf[:n])
		if shouldStop != nil && shouldStop(all.String()) {
			cancel()
		}
	}
	return <-done, strings.ReplaceAll(strings.TrimSuffix(all.String(), "\x04end\x04"), "\r\n", "\n")
}

// The start summary is in colour on a terminal, plain if colour is disabled, and JSON if the log format is JSON.
func TestStartSummaryUsesColourOnTerminal(t *testing.T) {
	start := func(env map[string]string, more ...string) string {
		args := append(append([]string{"start", "--data", t.TempDir(), "--id", "n1", "--log-level", "error"}, freePorts...), more...)
		_, screen := onTerminal(t, env, func(screen string) bool { return strings.Contains(screen, "SIGTERM") }, args...)
		return screen
	}
	for _, want := range []string{"node \x1b[1mn1\x1b[0m", "listening for http       \x1b[36m127.0.0.1:", "\x1b[32mfloe status --addr 127.0.0.1:", "\x1b[0m  plain, this machine only\n", "stop with \x1b[1mCtrl-C or SIGTERM\x1b[0m"} {
		if got := start(nil); !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
	for _, env := range []map[string]string{{"NO_COLOR": "1"}, {"TERM": "dumb"}} {
		if got := start(env); strings.Contains(got, "\x1b") || !strings.Contains(got, "stop with Ctrl-C") {
			t.Errorf("with %v: %q", env, got)
		}
	}
	if got := start(nil, "--log-format", "json"); strings.Contains(got, "\x1b") || !strings.Contains(got, `"node":"n1"`) || !strings.Contains(got, `"plain":{"http":[],"ice":[],`) || !strings.Contains(got, `{"stopped":true,"undelivered":0}`) {
		t.Errorf("as JSON: %q", got)
	}
}

func TestEmptyListPrintsHintOnlyOnTerminal(t *testing.T) {
	_, address := start(t)
	env := map[string]string{"FLOE_ADDR": address}
	for _, c := range []struct{ command, want string }{
		{"topics", "floe create A"}, {"links", "floe link FROM TO"}, {"subscribers", "floe sub TOPIC"}, {"meid list", "floe meid set"}, {"routes show", "floe routes load"},
		{"routes apps", "RMR_RTG_SVC"}, {"clusters list", "floe clusters add"}, {"token list", "floe token add"}, {"history", "--all"},
	} {
		words := strings.Fields(c.command)
		if code, screen := onTerminal(t, env, nil, words...); code != 0 || !strings.Contains(screen, c.want) {
			t.Errorf("%s: exit %d, %q, want %q", c.command, code, screen, c.want)
		}
		if code, screen := onTerminal(t, env, nil, append(words, "--json")...); code != 0 || strings.Contains(screen, c.want) {
			t.Errorf("%s --json: exit %d, %q", c.command, code, screen)
		}
		if code, _, errs := runFloeAt(t, env, words...); code != 0 || errs != "" {
			t.Errorf("%s, without a terminal: exit %d, stderr %q", c.command, code, errs)
		}
	}
	if _, screen := onTerminal(t, env, nil, "admin", "-e", "topics"); !strings.Contains(screen, "no topics yet; create A") {
		t.Errorf("in the shell: %q", screen)
	}
	if _, screen := onTerminal(t, env, func(screen string) bool { return strings.Count(screen, clearScreen) == 2 }, "top", "--interval", "20ms"); strings.Count(screen, clearScreen) < 2 {
		t.Errorf("top on a terminal: %q", screen)
	}
}

// A large upload shows a progress bar, then a waiting message, and erases both before it prints the result. This
// applies to routes load (also in the shell), apply and restore.
func TestUploadShowsProgressOnTerminal(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const size = 32 << 20 // more than the socket buffers hold
	dir := t.TempDir()
	routes, saved := filepath.Join(dir, "routes.txt"), filepath.Join(dir, "floe.backup")
	text := append([]byte("newrt|start\n"), bytes.Repeat([]byte(strings.Repeat("#", 1023)+"\n"), size/1024)...)
	if err := errors.Join(os.WriteFile(routes, text, 0o600), os.WriteFile(saved, fakeBackup(t, size), 0o600)); err != nil {
		t.Fatal(err)
	}
	const loaded = "loaded: 2 routes, 0 MEIDs, version 7\n"
	for _, c := range []struct {
		want string
		args []string
	}{
		{loaded, []string{"routes", "load", routes}},
		{loaded, []string{"apply", routes}},
		{loaded, []string{"admin", "-e", "routes load " + routes}},
		{"restored from cluster c1 at index 5 into cluster c2\n", []string{"restore", saved}},
	} {
		checkUploadProgress(t, c.want, c.args...)
	}
}

// checkUploadProgress runs a command that uploads 32 MiB to a fake node. The node reads the first MiB, reads the rest
// once the bar shows that much, and responds once the waiting message is on screen.
func checkUploadProgress(t *testing.T, want string, args ...string) {
	t.Helper()
	halfway, whole := make(chan struct{}), make(chan struct{})
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = io.CopyN(io.Discard, r.Body, 1<<20) // the client reports any failure
			<-halfway
			_, _ = io.Copy(io.Discard, r.Body)
			<-whole
		}
		_, _ = io.WriteString(w, `{"version": 7, "routes": 2, "changed": true, "findings": [], "from_cluster_id": "c1", "from_index": 5, "cluster_id": "c2"}`)
	}))
	defer node.Close()
	at := map[string]chan struct{}{" MiB of 32.0 MiB": halfway, "32.0 MiB sent; the cluster is working on it": whole}
	see := func(screen string) bool {
		for text, reached := range at {
			if reached != nil && strings.Contains(screen, text) {
				close(reached)
				at[text] = nil
			}
		}
		return false
	}
	code, screen := onTerminal(t, map[string]string{"FLOE_ADDR": node.Listener.Addr().String()}, see, args...)
	for _, reached := range at {
		if reached != nil { // the command never showed this text
			close(reached)
		}
	}
	if code != 0 || !regexp.MustCompile(`\r\x1b\[K\[#*\.+\] \d+ %, \S+ MiB of 32.0 MiB`).MatchString(screen) {
		t.Errorf("%v: exit %d, no bar in %q", args, code, screen)
	}
	if want = "\r\x1b[K" + want; !strings.Contains(screen, want) {
		t.Errorf("%v: got %q, want it to contain %q", args, screen, want)
	}
}

// A backup shows a progress bar, or a byte count if the node sends no size, and erases it before it prints the result.
func TestBackupShowsProgressOnTerminal(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	file := fakeBackup(t, 32<<20)
	for seen, length := range map[string]int{`\r\x1b\[K\[#+\.+\] \d+ %, \S+ MiB of 32.0 MiB`: len(file), `\r\x1b\[K\S+ MiB received, \d+s`: -1} {
		halfway := make(chan struct{})
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/backup" {
				return
			}
			if length >= 0 {
				w.Header().Set("Content-Length", fmt.Sprint(length))
			}
			_, _ = w.Write(file[:len(file)/2]) // the client reports any failure
			w.(http.Flusher).Flush()
			<-halfway
			_, _ = w.Write(file[len(file)/2:])
		}))
		open, pattern := true, regexp.MustCompile(seen)
		see := func(screen string) bool {
			if open && pattern.MatchString(screen) {
				open = false
				close(halfway)
			}
			return false
		}
		path := filepath.Join(t.TempDir(), "floe.backup")
		code, screen := onTerminal(t, map[string]string{"FLOE_ADDR": node.Listener.Addr().String()}, see, "backup", path)
		if open { // the command never showed its progress
			close(halfway)
		}
		node.Close()
		if code != 0 || !pattern.MatchString(screen) {
			t.Errorf("exit %d, no %s in %q", code, seen, screen)
		}
		if want := "\r\x1b[K" + path + ": 32.0 MiB\n"; !strings.Contains(screen, want) {
			t.Errorf("got %q, want it to contain %q", screen, want)
		}
	}
}

// If the connection breaks during a backup, the command fails, keeps an existing file, and leaves no temporary file.
func TestInterruptedBackupLeavesNoFile(t *testing.T) {
	file := fakeBackup(t, 1<<20)
	for _, length := range []int{len(file), -1} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/backup" {
				return
			}
			if length >= 0 {
				w.Header().Set("Content-Length", fmt.Sprint(length))
			}
			_, _ = w.Write(file[:len(file)/2]) // the client reports any failure
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		}))
		dir := t.TempDir()
		old := filepath.Join(dir, "old.backup")
		if err := os.WriteFile(old, []byte("before"), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{old, filepath.Join(dir, "new.backup")} {
			code, out, errs := runFloeAt(t, map[string]string{"FLOE_ADDR": node.Listener.Addr().String()}, "backup", path)
			if code != api.Unreachable.Exit() || out != "" || !strings.Contains(errs, "is incomplete") {
				t.Errorf("exit %d, %q, %q", code, out, errs)
			}
		}
		node.Close()
		left, err := os.ReadDir(dir)
		if err != nil || len(left) != 1 {
			t.Errorf("left behind: %v, %v", left, err)
		}
		if b, err := os.ReadFile(old); err != nil || string(b) != "before" {
			t.Errorf("the backup before: %q, %v", b, err)
		}
	}
}

// fakeBackup returns a valid backup file with size bytes of content.
func fakeBackup(t *testing.T, size int) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := backup.Write(&b, backup.Header{Node: "n1"}, func(w io.Writer) error { _, err := w.Write(make([]byte, size)); return err }); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
