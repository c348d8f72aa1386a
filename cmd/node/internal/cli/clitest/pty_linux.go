package clitest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest"
	"floe/scripts/floetest/syncbuf"
)

// OpenTerminal opens a pseudo-terminal. Output written to the slave can be read from the master.
func OpenTerminal(t *testing.T) (master, slave *os.File) {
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

// PTYProcess is a process that runs on a pseudo-terminal.
type PTYProcess struct {
	t      *testing.T
	keys   *os.File
	screen syncbuf.Buffer
	seen   int // bytes of screen already consumed by expect
	Cmd    *exec.Cmd
	ended  chan struct{}
}

// StartOnPTY starts a program on a new pseudo-terminal.
func StartOnPTY(t *testing.T, env []string, program string, args ...string) *PTYProcess {
	t.Helper()
	master, slave := OpenTerminal(t)
	s := &PTYProcess{t: t, keys: master, Cmd: exec.Command(program, args...), ended: make(chan struct{})}
	s.Cmd.Env = append(os.Environ(), env...)
	s.Cmd.Stdin, s.Cmd.Stdout, s.Cmd.Stderr = slave, slave, slave
	s.Cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	err := unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 40, Col: 120})
	if err == nil {
		err = s.Cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(&s.screen, master) }() // until the terminal is closed
	go func() {
		_ = s.Cmd.Wait() // tests read the exit code from cmd.ProcessState
		close(s.ended)
	}()
	t.Cleanup(func() {
		_ = s.Cmd.Process.Kill() // fails only if the process has already exited
		<-s.ended
	})
	return s
}

// Send types keys. Enter is "\r".
func (s *PTYProcess) Send(keys string) {
	s.t.Helper()
	if _, err := s.keys.WriteString(keys); err != nil {
		s.t.Fatal(err)
	}
}

// Expect waits until the output since the last match matches pattern.
func (s *PTYProcess) Expect(pattern string) {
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

// ExpectExit waits until the process exits with code 0, and checks that it restored the terminal's mode.
func (s *PTYProcess) ExpectExit(before *unix.Termios) {
	s.t.Helper()
	select {
	case <-s.ended:
	case <-time.After(floetest.Patience):
		s.t.Fatalf("the process did not exit; output: %q", s.screen.String()[s.seen:])
	}
	if code := s.Cmd.ProcessState.ExitCode(); code != 0 {
		s.t.Errorf("exit %d", code)
	}
	if d := cmp.Diff(before, s.mode()); d != "" {
		s.t.Errorf("the terminal mode was not restored:\n%s", d)
	}
}

// mode returns the terminal's settings.
func (s *PTYProcess) mode() *unix.Termios {
	s.t.Helper()
	mode, err := unix.IoctlGetTermios(int(s.keys.Fd()), unix.TCGETS)
	if err != nil {
		s.t.Fatal(err)
	}
	return mode
}

// OnTerminal runs one command line in this process, with its output on a pseudo-terminal. If shouldStop is not nil, it
// is called with the output so far, and cancels the command by returning true.
func OnTerminal(t *testing.T, env map[string]string, shouldStop func(screen string) bool, args ...string) (code int, screen string) {
	t.Helper()
	master, slave := OpenTerminal(t)
	lookup := func(name string) (string, bool) {
		if v, found := env[name]; found {
			return v, true
		}
		return PatientEnv(name)
	}
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()
	done := make(chan int, 1)
	go func() {
		code := Run(ctx, args, command.Process{In: strings.NewReader(""), Out: slave, Err: slave, Env: lookup})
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

// SendAtPrompt waits until the line editor takes Ctrl-C as a key, which it does only just after printing the prompt.
func (s *PTYProcess) SendAtPrompt(keys string) {
	s.t.Helper()
	raw, err := s.keys.SyscallConn() // Fd would make the file blocking
	if err != nil {
		s.t.Fatal(err)
	}
	floetest.Eventually(s.t, floetest.Patience, func() (err error) {
		var mode *unix.Termios
		closed := raw.Control(func(fd uintptr) { mode, err = unix.IoctlGetTermios(int(fd), unix.TCGETS) })
		if err = errors.Join(err, closed); err == nil && mode.Lflag&unix.ISIG != 0 {
			return errors.New("the terminal still sends signals")
		}
		return err
	})
	s.Send(keys)
}
