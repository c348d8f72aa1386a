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

// openTerminal returns a terminal for a test: what is written to far comes out
// of near.
func openTerminal(t *testing.T) (near, far *os.File) {
	t.Helper()
	near, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(near.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(near.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	far, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		far.Close()
		near.Close()
	})
	return near, far
}

// seat is where somebody sits at a terminal with a program of its own.
type seat struct {
	t      *testing.T
	keys   *os.File
	screen safeBuffer
	seen   int // how much of the screen was looked at
	cmd    *exec.Cmd
	ended  chan struct{}
}

// sit starts a program on a terminal.
func sit(t *testing.T, env []string, program string, args ...string) *seat {
	t.Helper()
	near, far := openTerminal(t)
	s := &seat{t: t, keys: near, cmd: exec.Command(program, args...), ended: make(chan struct{})}
	s.cmd.Env = append(os.Environ(), env...)
	s.cmd.Stdin, s.cmd.Stdout, s.cmd.Stderr = far, far, far
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	err := unix.IoctlSetWinsize(int(far.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 40, Col: 120})
	if err == nil {
		err = s.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(&s.screen, near) }() // until the terminal is closed
	go func() {
		_ = s.cmd.Wait() // the exit code is asked of cmd
		close(s.ended)
	}()
	t.Cleanup(func() {
		_ = s.cmd.Process.Kill() // os.ErrProcessDone is the only error there can be
		<-s.ended
	})
	return s
}

// types sends keys; Enter is \r, as a keyboard has it.
func (s *seat) types(keys string) {
	s.t.Helper()
	if _, err := s.keys.WriteString(keys); err != nil {
		s.t.Fatal(err)
	}
}

// sees waits until what came since it last looked matches.
func (s *seat) sees(pattern string) {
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

// leaves waits until the program ended with 0, and has the terminal as it was.
func (s *seat) leaves(before *unix.Termios) {
	s.t.Helper()
	select {
	case <-s.ended:
	case <-time.After(floetest.Patience):
		s.t.Fatalf("it does not end: %q", s.screen.String()[s.seen:])
	}
	if code := s.cmd.ProcessState.ExitCode(); code != 0 {
		s.t.Errorf("exit %d", code)
	}
	if d := cmp.Diff(before, s.mode()); d != "" {
		s.t.Errorf("the terminal is not as it was:\n%s", d)
	}
}

// mode is how the terminal treats keys.
func (s *seat) mode() *unix.Termios {
	s.t.Helper()
	mode, err := unix.IoctlGetTermios(int(s.keys.Fd()), unix.TCGETS)
	if err != nil {
		s.t.Fatal(err)
	}
	return mode
}

// onTerminal runs one command line as somebody sees it who sits at a terminal.
// ended, if not nil, tells from what came so far that the command is to be
// stopped.
func onTerminal(t *testing.T, env map[string]string, ended func(screen string) bool, args ...string) (code int, screen string) {
	t.Helper()
	near, far := openTerminal(t)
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
		code := run(ctx, args, stdio{strings.NewReader(""), far, far, lookup, nil})
		fmt.Fprint(far, "\x04end\x04")
		done <- code
	}()
	var all bytes.Buffer
	buf := make([]byte, 4096)
	for !strings.HasSuffix(all.String(), "\x04end\x04") {
		n, err := near.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(buf[:n])
		if ended != nil && ended(all.String()) {
			cancel()
		}
	}
	return <-done, strings.ReplaceAll(strings.TrimSuffix(all.String(), "\x04end\x04"), "\r\n", "\n")
}

// A node says in colour what it listens on, where its data is, how to stop it
// and what to do next; without colour where that is asked for, and as JSON
// where the log is.
func TestStartOnATerminal(t *testing.T) {
	start := func(env map[string]string, more ...string) string {
		args := append(append([]string{"start", "--data", t.TempDir(), "--id", "n1", "--log-level", "error"}, freePorts...), more...)
		_, screen := onTerminal(t, env, func(screen string) bool { return strings.Contains(screen, "SIGTERM") }, args...)
		return screen
	}
	for _, want := range []string{"node \x1b[1mn1\x1b[0m", "listening for http       \x1b[36m127.0.0.1:", "\x1b[32mfloe status --addr 127.0.0.1:", "\x1b[0m  plain, this machine only\n", "stop with \x1b[1mCtrl-C or SIGTERM\x1b[0m"} {
		if got := start(nil); !strings.Contains(got, want) {
			t.Errorf("got %q, without %q", got, want)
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

// Who looks at an empty list is told what fills it; whoever reads it as a
// program is not.
func TestEmptyListsSayWhatFillsThem(t *testing.T) {
	r, address, ok := startNode(append([]string{"--data", t.TempDir()}, freePorts...)...)
	defer r.end()
	if !ok {
		t.Fatal(r.err.String())
	}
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
			t.Errorf("%s, read by a program: exit %d, stderr %q", c.command, code, errs)
		}
	}
	if _, screen := onTerminal(t, env, nil, "admin", "-e", "topics"); !strings.Contains(screen, "no topics yet; create A") {
		t.Errorf("in the shell: %q", screen)
	}
	if _, screen := onTerminal(t, env, func(screen string) bool { return strings.Count(screen, home) == 2 }, "top", "--interval", "20ms"); strings.Count(screen, home) < 2 {
		t.Errorf("top on a terminal: %q", screen)
	}
}

// A long load shows on a terminal how far it is, then that the cluster takes
// it over, and leaves nothing of that where its answer stands; so it does in
// the shell, and so do a restore and a route text that is applied.
func TestProgressOnATerminal(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const size = 32 << 20 // more than sockets hold
	dir := t.TempDir()
	routes, saved := filepath.Join(dir, "routes.txt"), filepath.Join(dir, "floe.backup")
	text := append([]byte("newrt|start\n"), bytes.Repeat([]byte(strings.Repeat("#", 1023)+"\n"), size/1024)...)
	if err := errors.Join(os.WriteFile(routes, text, 0o600), os.WriteFile(saved, aBackup(t, size), 0o600)); err != nil {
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
		progressOf(t, c.want, c.args...)
	}
}

// progressOf runs a command that sends 32 MiB, to a node that takes half of it, and answers, once that was to be seen.
func progressOf(t *testing.T, want string, args ...string) {
	t.Helper()
	halfway, whole := make(chan struct{}), make(chan struct{})
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			<-halfway
			_, _ = io.Copy(io.Discard, r.Body) // the client sees what went wrong
			<-whole
		}
		_, _ = io.WriteString(w, `{"version": 7, "routes": 2, "changed": true, "findings": [], "from_cluster_id": "c1", "from_index": 5, "cluster_id": "c2"}`)
	}))
	defer node.Close()
	at := map[string]chan struct{}{" of 32.0 MiB": halfway, "32.0 MiB sent; the cluster is applying it": whole}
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
		if reached != nil { // by a command that did not show it
			close(reached)
		}
	}
	if code != 0 || !regexp.MustCompile(`\r\x1b\[K\[#*\.+\] \d+ %, \S+ MiB of 32.0 MiB`).MatchString(screen) {
		t.Errorf("%v: exit %d, no bar in %q", args, code, screen)
	}
	if want = "\r\x1b[K" + want; !strings.Contains(screen, want) {
		t.Errorf("%v: got %q, without %q", args, screen, want)
	}
}

// A backup shows on a terminal how far it is, or how much of it came from a node that does not
// name its size, and nothing of that beside its answer.
func TestBackupOnATerminal(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	file := aBackup(t, 32<<20)
	for seen, length := range map[string]int{`\r\x1b\[K\[#+\.+\] \d+ %, \S+ MiB of 32.0 MiB`: len(file), `\r\x1b\[K\S+ MiB came, \d+s`: -1} {
		halfway := make(chan struct{})
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/backup" {
				return
			}
			if length >= 0 {
				w.Header().Set("Content-Length", fmt.Sprint(length))
			}
			_, _ = w.Write(file[:len(file)/2]) // the client sees what went wrong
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
		if open { // by a command that did not show it
			close(halfway)
		}
		node.Close()
		if code != 0 || !pattern.MatchString(screen) {
			t.Errorf("exit %d, no %s in %q", code, seen, screen)
		}
		if want := "\r\x1b[K" + path + ": 32.0 MiB\n"; !strings.Contains(screen, want) {
			t.Errorf("got %q, without %q", screen, want)
		}
	}
}

// A backup whose connection ends in its middle is an error, and leaves what was there before, and nothing else.
func TestBackupThatIsCutLeavesNothing(t *testing.T) {
	file := aBackup(t, 1<<20)
	for _, length := range []int{len(file), -1} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/backup" {
				return
			}
			if length >= 0 {
				w.Header().Set("Content-Length", fmt.Sprint(length))
			}
			_, _ = w.Write(file[:len(file)/2]) // the client sees what went wrong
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

// aBackup is one with some bytes of content.
func aBackup(t *testing.T, size int) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := backup.Write(&b, backup.Header{Node: "n1"}, func(w io.Writer) error { _, err := w.Write(make([]byte, size)); return err }); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
