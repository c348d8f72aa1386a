package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"floe/scripts/floetest/linux"
)

const (
	// waitTimeout is how long a process may take to become ready or to print its results.
	waitTimeout = 30 * time.Second
	// stopGrace is how long a process may take to exit after SIGTERM.
	stopGrace = 10 * time.Second
	// tailSize is how many bytes of a process's latest output are kept for error messages.
	tailSize = 4 << 10
	// maxLines is the capacity of child.lines. Lines that do not fit are only written to the tail.
	maxLines = 1 << 10
)

// child is a running subprocess. It is not safe for concurrent use.
type child struct {
	name  string
	cmd   *exec.Cmd
	stdin io.WriteCloser
	lines chan string   // closed at the end of stdout
	done  chan struct{} // closed when the process has exited
	tail  tail
}

// startChild starts a command in its own process group. The caller must call stop. If benchrun dies first, the child
// gets SIGKILL as its parent-death signal, and its stdin is closed.
func startChild(path string, args ...string) (*child, error) {
	c := &child{name: path[strings.LastIndexByte(path, '/')+1:], cmd: exec.Command(path, args...)}
	c.lines, c.done = make(chan string, maxLines), make(chan struct{})
	c.cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{Setpgid: true}, syscall.SIGKILL)
	c.cmd.WaitDelay = time.Second
	c.cmd.Stderr = &c.tail
	stdin, err := c.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	c.stdin = stdin
	stdout, writer := io.Pipe()
	c.cmd.Stdout = writer
	if err := c.cmd.Start(); err != nil {
		return nil, fmt.Errorf("%s: %w", c.name, err)
	}
	go c.read(stdout)
	go func() {
		c.cmd.Wait() // wait reads the exit code from cmd.ProcessState
		writer.Close()
		close(c.done)
	}()
	return c, nil
}

func (c *child) read(stdout io.Reader) {
	in := bufio.NewScanner(stdout)
	for in.Scan() {
		fmt.Fprintln(&c.tail, in.Text())
		select {
		case c.lines <- in.Text():
		default:
		}
	}
	io.Copy(io.Discard, stdout)
	close(c.lines)
}

// waitLine returns the next line of stdout that starts with word, skipping other lines.
func (c *child) waitLine(ctx context.Context, word string) (string, error) {
	return c.waitLineWithin(ctx, word, waitTimeout)
}

func (c *child) waitLineWithin(ctx context.Context, word string, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		select {
		case line, ok := <-c.lines:
			if !ok {
				<-c.done
				return "", c.errorWithOutput("exited before printing " + word)
			}
			if line == word || strings.HasPrefix(line, word+" ") {
				return line, nil
			}
		case <-ctx.Done():
			return "", c.errorWithOutput(fmt.Sprintf("waiting for %s: %v", word, ctx.Err()))
		}
	}
}

// errorWithOutput returns an error that includes the process's latest output.
func (c *child) errorWithOutput(what string) error {
	return fmt.Errorf("%s: %s; output:\n%s", c.name, what, c.tail.String())
}

// wait waits for the process to exit, and returns an error unless the exit code is 0.
func (c *child) wait(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case <-c.done:
	case <-ctx.Done():
		return c.errorWithOutput("did not exit: " + ctx.Err().Error())
	}
	if code := c.cmd.ProcessState.ExitCode(); code != 0 {
		return c.errorWithOutput(fmt.Sprintf("exit %d", code))
	}
	return nil
}

func (c *child) exited() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// terminate sends SIGTERM without waiting for the process to exit.
func (c *child) terminate() { c.cmd.Process.Signal(syscall.SIGTERM) }

// stop sends SIGTERM, waits up to stopGrace, and then kills the process group. It returns once the process has exited.
func (c *child) stop() error {
	defer c.stdin.Close()
	c.terminate()
	select {
	case <-c.done:
		return c.killGroup()
	case <-time.After(stopGrace):
	}
	c.killGroup()
	<-c.done
	return c.errorWithOutput(fmt.Sprintf("killed, because it was still running %v after SIGTERM", stopGrace))
}

// kill sends SIGKILL to the process group and waits for the process to exit.
func (c *child) kill() error {
	err := c.killGroup()
	if err == nil {
		<-c.done
	}
	return err
}

// killGroup sends SIGKILL to the process and to any subprocesses that remain in its group.
func (c *child) killGroup() error {
	if err := syscall.Kill(-c.cmd.Process.Pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	return nil
}

// tail keeps the last tailSize bytes written to it. It is safe for concurrent use.
type tail struct {
	mu   sync.Mutex
	kept []byte
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.kept = append(t.kept, b...)
	if over := len(t.kept) - tailSize; over > 0 {
		t.kept = append([]byte(nil), t.kept[over:]...)
	}
	return len(b), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.kept)
}
