package peers

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	// Patience is the timeout of every wait in this package.
	Patience = 90 * time.Second
	// maxLines is the number of output lines kept per process. A test that exceeds it fails, and should use --print
	// summary.
	maxLines = 1 << 20
	// maxStderr is how many bytes of stderr are kept.
	maxStderr = 64 << 10
	// grace is how long a process may take to exit after SIGTERM.
	grace = 60 * time.Second
)

// Process is a running program that prints lines on stdout. Its methods are safe for concurrent use, but those that can
// fail the test must be called from the test's goroutine.
type Process struct {
	t     testing.TB
	name  string
	cmd   *exec.Cmd
	stdin io.WriteCloser
	done  chan struct{} // closed once the process has exited and its output is read

	mu      sync.Mutex
	lines   []string
	stderr  []byte
	changed chan struct{} // closed and replaced at each new line
}

// start runs a program that is stopped when the test ends. Its stdin stays open until then.
func start(t testing.TB, path string, args ...string) *Process {
	t.Helper()
	p := &Process{t: t, name: path[strings.LastIndexByte(path, '/')+1:], cmd: exec.Command(path, args...)}
	p.done, p.changed = make(chan struct{}), make(chan struct{})
	// A grandchild may hold the pipes. icepeer has no children, and on a busy machine the limit would cut off its output.
	if p.name != "icepeer" {
		p.cmd.WaitDelay = time.Second
	}
	p.cmd.Stderr = stderrOf{p}
	stdin, err := p.cmd.StdinPipe()
	if err != nil {
		t.Fatalf("%s: %v", p.name, err)
	}
	p.stdin = stdin
	stdout, writer := io.Pipe()
	p.cmd.Stdout = writer
	if err := p.cmd.Start(); err != nil {
		t.Fatalf("%s: %v", p.name, err)
	}
	go p.run(stdout, writer)
	t.Cleanup(p.cleanup)
	return p
}

// run collects the output until the process exits.
func (p *Process) run(stdout io.Reader, writer *io.PipeWriter) {
	var reader sync.WaitGroup
	reader.Go(func() { p.read(stdout) })
	p.cmd.Wait() // callers read the exit code from cmd
	writer.Close()
	reader.Wait()
	p.wake(func() {})
	close(p.done)
}

func (p *Process) read(stdout io.Reader) {
	in := bufio.NewScanner(stdout)
	in.Buffer(nil, 1<<20)
	for in.Scan() {
		line := in.Text()
		p.wake(func() {
			if len(p.lines) < maxLines {
				p.lines = append(p.lines, line)
			}
		})
	}
	io.Copy(io.Discard, stdout) // a line over the limit must not block the process
}

// wake runs change under the lock and wakes all waiters.
func (p *Process) wake(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	close(p.changed)
	p.changed = make(chan struct{})
}

// stderrOf keeps the end of a process's stderr.
type stderrOf struct{ p *Process }

func (s stderrOf) Write(b []byte) (int, error) {
	s.p.mu.Lock()
	defer s.p.mu.Unlock()
	s.p.stderr = append(s.p.stderr, b...)
	if over := len(s.p.stderr) - maxStderr; over > 0 {
		s.p.stderr = slices.Delete(s.p.stderr, 0, over)
	}
	return len(b), nil
}

// cleanup kills the process, and prints the end of its log if the test failed.
func (p *Process) cleanup() {
	p.Stop()
	if p.t.Failed() {
		p.t.Logf("%s printed:\n%s", p.name, p.tail())
	}
}

// tail returns the last lines of stdout and stderr, for failure messages.
func (p *Process) tail() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := p.lines[max(0, len(p.lines)-20):]
	return strings.Join(out, "\n") + "\nstderr:\n" + string(p.stderr)
}

// Lines returns what the process has printed on stdout, without line ends.
func (p *Process) Lines() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.lines) == maxLines {
		p.t.Errorf("%s: more than %d lines; use --print summary", p.name, maxLines)
	}
	return slices.Clone(p.lines)
}

// Stderr returns the last 64 KiB of the process's stderr.
func (p *Process) Stderr() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return string(p.stderr)
}

// WaitFor blocks until enough returns true for the lines printed so far. The test fails if the process exits first, or
// after [Patience]. what describes the condition in the failure message.
func (p *Process) WaitFor(what string, enough func(lines []string) bool) {
	p.t.Helper()
	late := time.NewTimer(Patience)
	defer late.Stop()
	for {
		p.mu.Lock()
		lines, changed := p.lines[:len(p.lines):len(p.lines)], p.changed
		p.mu.Unlock()
		ended := p.Ended() // checked before the lines, so that the last ones are not missed
		if ended {
			lines = p.Lines()
		}
		if enough(lines) {
			return
		}
		if ended {
			p.t.Fatalf("%s exited (code %d) before %s; output:\n%s", p.name, p.exit(), what, p.tail())
		}
		select {
		case <-changed:
		case <-p.done:
		case <-late.C:
			p.t.Fatalf("%s: no %s within %v; output:\n%s", p.name, what, Patience, p.tail())
		}
	}
}

// WaitLine waits, like [Process.WaitFor], for a line that starts with word, and returns the rest of that line.
func (p *Process) WaitLine(word string) string {
	p.t.Helper()
	var rest string
	p.WaitFor("line "+word, func(lines []string) bool {
		i := slices.IndexFunc(lines, func(l string) bool { return l == word || strings.HasPrefix(l, word+" ") })
		if i >= 0 {
			rest = strings.TrimPrefix(lines[i][len(word):], " ")
		}
		return i >= 0
	})
	return rest
}

// Ended reports whether the process has exited and all its output is read.
func (p *Process) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Wait blocks until the process exits on its own, and returns its exit code, or -1 if a signal killed it. The test
// fails after [Patience].
func (p *Process) Wait() int {
	p.t.Helper()
	select {
	case <-p.done:
		return p.exit()
	case <-time.After(Patience):
		p.t.Fatalf("%s: did not exit within %v; output:\n%s", p.name, Patience, p.tail())
		return -1
	}
}

// WaitWhilePrinting is like [Process.Wait], but [Patience] starts again with each line that the process prints.
func (p *Process) WaitWhilePrinting() int {
	p.t.Helper()
	for !p.Ended() {
		printed := len(p.Lines())
		p.WaitFor("further line or exit", func(lines []string) bool { return len(lines) > printed || p.Ended() })
	}
	return p.exit()
}

func (p *Process) exit() int { return p.cmd.ProcessState.ExitCode() }

// Stop sends SIGTERM, followed by SIGKILL after a minute, and returns the exit code, or -1 if a signal killed the
// process. It may be called after the process has exited.
func (p *Process) Stop() int {
	p.Signal(syscall.SIGCONT)
	p.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(grace):
		p.t.Errorf("%s: still running %v after SIGTERM: killed", p.name, grace)
		p.Kill()
	}
	p.stdin.Close()
	return p.exit()
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() {
	p.Signal(syscall.SIGKILL)
	<-p.done
}

// Signal sends a signal, such as SIGSTOP. It does nothing if the process has exited.
func (p *Process) Signal(s os.Signal) {
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Errorf("%s: %v: %v", p.name, s, err)
	}
}

// Send writes a line to the process's stdin.
func (p *Process) Send(line string) {
	if _, err := io.WriteString(p.stdin, line+"\n"); err != nil {
		p.t.Errorf("%s: stdin: %v", p.name, err)
	}
}
