package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"floe/scripts/floetest"
)

// shellAt starts floe admin on a terminal and waits for its prompt. It also returns the terminal's initial mode.
func shellAt(t *testing.T, address, cache, term string) (*ptyProcess, *unix.Termios) {
	t.Helper()
	s := startOnPTY(t, []string{"FLOE_ADDR=" + address, "XDG_CACHE_HOME=" + cache, "TERM=" + term}, "floe-bin", "admin")
	_, slave := openTerminal(t) // a fresh terminal has the same initial mode as the shell's
	before, err := unix.IoctlGetTermios(int(slave.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	s.expect(`^floe> `)
	return s, before
}

// sendAtPrompt waits until the line editor takes Ctrl-C as a key, which it does only just after printing the prompt.
func (s *ptyProcess) sendAtPrompt(keys string) {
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
	s.send(keys)
}

// The shell prompts for commands and continuation lines. Ctrl-C discards a partial command, and Ctrl-D exits. The
// history is saved for the next shell, readable only by its owner.
func TestShellPromptsAndSavesHistory(t *testing.T) {
	_, address := start(t)
	cache := t.TempDir()
	s, before := shellAt(t, address, cache, "xterm")
	for _, line := range []struct{ keys, seen string }{
		{"create News Weather\r", `\nfloe> $`},
		{"link News \\\r", `\n\.\.\.> $`},
		{"Weather 7\r", `\nfloe> $`},
		{"create Wrong \\\r", `\n\.\.\.> $`},
		{"\x03", `\^C\r\nfloe> $`},
		{"create Wro\x03", `\^C\r\nfloe> $`},
		{"create 'Wrong\r", `\n\.\.\.> $`},
		{"\x04", `error: the quote ' is never closed\r\nfloe> $`},
		{"nonsense\r", "\nerror: unknown command `nonsense'[^\n]*\nfloe> $"},
		{"topics\r", `topics\r\nNews\r\nWeather\r\nfloe> $`},
		{"links\r", `links\r\nNews to Weather with cost 7\r\nfloe> $`},
		{"\x04", `^\r\n$`},
	} {
		s.sendAtPrompt(line.keys)
		s.expect(line.seen)
	}
	s.expectExit(before)

	history := filepath.Join(cache, "floe", "history")
	for path, mode := range map[string]os.FileMode{history: 0o600, filepath.Dir(history): 0o700 | os.ModeDir} {
		if info, err := os.Stat(path); err != nil || info.Mode() != mode {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
	want := "create News Weather\nlink News \\\nWeather 7\ncreate Wrong \\\ncreate 'Wrong\nnonsense\ntopics\nlinks\n"
	if got, err := os.ReadFile(history); err != nil || string(got) != want {
		t.Errorf("the history is %q, %v", got, err)
	}
	s, before = shellAt(t, address, cache, "xterm")
	s.send("\x1b[A\x1b[A\r") // up, up
	s.expect(`floe> topics.*\r\nNews\r\nWeather\r\nfloe> $`)
	s.send("quit\r")
	s.expectExit(before)
}

// Tab completes commands, flags, topics and MEIDs, also after quoted or multi-byte names and on continuation lines.
func TestShellCompletesAtTab(t *testing.T) {
	_, address := start(t)
	for _, args := range [][]string{{"create", "News", "Net", "Weather", "odd name", "münchen"}, {"meid", "set", "10.0.0.1:38000", "gnb_001"}} {
		mustRun(t, address, args...)
	}
	s, _ := shellAt(t, address, t.TempDir(), "xterm")
	for _, c := range []struct{ keys, line string }{
		{"rou\tsh\t", "routes show "},
		{"routes lookup --me\t", "routes lookup --meid "},
		{"subscribers W\t", "subscribers Weather "},
		{"subscribers N\t", "subscribers Ne"},
		{"meid owner g\t", "meid owner gnb_001 "},
		{`link "odd` + "\t", `link "odd name" `},
		{`link "odd n` + "\t", `link "odd name" `},
		{`link "odd name" W` + "\t", `link "odd name" Weather `},
		{"link münchen W\t", "link münchen Weather "},
		{"topics; link W\t", "topics; link Weather "},
	} {
		s.send(c.keys)
		s.expect(regexp.QuoteMeta(fmt.Sprintf("\x1b[1Gfloe> %s\x1b[0K", c.line)))
		s.sendAtPrompt("\x03")
		s.expect(`\^C\r\nfloe> $`)
	}
	s.send("subscribers N\t\t")
	s.expect(`\nNet +News +\r\n`)
	s.sendAtPrompt("\x03")
	s.expect(`\^C\r\nfloe> $`)
	s.send("link News \\\r")
	s.expect(`\n\.\.\.> $`)
	s.send("W\t")
	s.expect(regexp.QuoteMeta("\x1b[1G...> Weather \x1b[0K"))
}

// At the prompt, SIGTERM stops the shell. On a dumb terminal, Ctrl-C does too.
func TestShellExitsOnSignalAtPrompt(t *testing.T) {
	_, address := start(t)
	s, before := shellAt(t, address, t.TempDir(), "xterm")
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	s.expectExit(before)
	s, before = shellAt(t, address, t.TempDir(), "dumb")
	s.send("\x03")
	s.expectExit(before)
}

func TestShellAsksBeforeItWidensAccess(t *testing.T) {
	_, address := start(t)
	s, _ := shellAt(t, address, t.TempDir(), "xterm")
	for _, line := range []struct{ keys, seen string }{
		{"access grant 10.0.5.0/24 --publish a --yes; access revoke 10.0.5.0/24\r", `\[y/N\] $`},
		{"n\r", `not confirmed[^\n]*\nfloe> $`},
		{"access revoke 10.0.5.0/24; access list\r", `\[y/N\] $`},
		{"y\r", `no grants`},
	} {
		s.sendAtPrompt(line.keys)
		s.expect(line.seen)
	}
}
