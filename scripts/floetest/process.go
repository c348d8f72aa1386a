package floetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/linux"
)

// Patience is the timeout of every wait in this package. It is generous, so that only a real fault exceeds it, not a
// busy machine.
const Patience = 90 * time.Second

// Output is the result of a floe command.
type Output struct {
	Args           []string
	Stdout, Stderr string
	// Exit is the exit code, or -1 if a signal killed the process.
	Exit int
	// Took is the command's running time.
	Took time.Duration
}

// String formats the command and its result for failure messages.
func (o Output) String() string {
	return fmt.Sprintf("floe %s: exit %d after %v\nstdout:\n%s\nstderr:\n%s",
		strings.Join(o.Args, " "), o.Exit, o.Took, o.Stdout, o.Stderr)
}

// Floe runs a floe command to completion. The test fails if that takes longer than [Patience].
func Floe(t testing.TB, args ...string) Output {
	t.Helper()
	return FloeInput(t, "", args...)
}

// FloeInput is like [Floe], and also feeds stdin to the command.
func FloeInput(t testing.TB, stdin string, args ...string) Output {
	t.Helper()
	o, err := RunFloe(stdin, args...)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// RunFloe is like [FloeInput], but returns errors, so any goroutine can call it.
func RunFloe(stdin string, args ...string) (Output, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = strings.NewReader(stdin), &out, &errs, Patience
	begun := time.Now()
	err := cmd.Run()
	o := Output{Args: args, Stdout: out.String(), Stderr: errs.String(), Took: time.Since(begun)}
	var ended *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return o, fmt.Errorf("killed: %v", o)
	case err != nil && !errors.As(err, &ended):
		return o, err
	}
	o.Exit = cmd.ProcessState.ExitCode()
	return o, nil
}

// process is a running "floe start" command.
type process struct {
	cmd  *exec.Cmd
	out  log
	done chan struct{} // closed once the process has exited and its output is read
}

// spawn starts a node process, which the kernel kills if the test binary exits first.
func spawn(program string, args, env []string, user *syscall.Credential) (*process, error) {
	p := &process{cmd: exec.Command(program, args...), done: make(chan struct{})}
	p.cmd.Env = append(os.Environ(), env...)
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.WaitDelay = &p.out, &p.out, Patience
	p.cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{Credential: user}, syscall.SIGKILL)
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.done)
		_ = p.cmd.Wait() // callers read the exit code from cmd
	}()
	return p, nil
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// await reports whether the process exits within limit.
func (p *process) await(limit time.Duration) bool {
	select {
	case <-p.done:
		return true
	case <-time.After(limit):
		return false
	}
}

// signal sends s to the process. It does nothing if the process has exited.
func (p *process) signal(s os.Signal) {
	_ = p.cmd.Process.Signal(s) // the only possible error is os.ErrProcessDone
}

// memory returns a field of proc_pid_status(5), such as VmRSS or VmHWM, in bytes.
func (p *process) memory(field string) (int64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, field+":"); ok {
			kB, err := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(rest), "kB")), 10, 64)
			return kB << 10, err
		}
	}
	return 0, fmt.Errorf("no %s", field)
}

// log stores up to maxLog bytes of a process's output, and wakes waiters on each write.
type log struct {
	mu      sync.Mutex
	text    []byte
	changed chan struct{}
}

const maxLog = 4 << 20

func (l *log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.text) < maxLog {
		l.text = append(l.text, b...)
	}
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
	return len(b), nil
}

// next returns the output so far, and a channel that is closed on the next write.
func (l *log) next() (string, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return string(l.text), l.changed
}

// Certs creates a CA for the named cluster, a gossip encryption key, and certificates. Each element of signed is the
// argument list for one run of "floe cert". Certs returns the directory that holds the files.
func Certs(t testing.TB, cluster string, signed ...[]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for _, args := range append([][]string{{"ca", "--cluster", cluster}}, signed...) {
		if o := Floe(t, append([]string{"cert", args[0], "--dir", dir}, args[1:]...)...); o.Exit != 0 {
			t.Fatal(o)
		}
	}
	const gossipKey = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	if err := os.WriteFile(filepath.Join(dir, "secret"), []byte(gossipKey), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// WithCerts returns the flags that make a node use the TLS files and the gossip key in a directory from [Certs].
func WithCerts(dir, id string) []string {
	return []string{"--tls-ca", filepath.Join(dir, "ca.crt"), "--tls-cert", filepath.Join(dir, id+".crt"),
		"--tls-key", filepath.Join(dir, id+".key"), "--gossip-key-file", filepath.Join(dir, "secret")}
}
