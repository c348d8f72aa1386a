package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"floe/cmd/node/internal/cli/clitest"
)

// shellAt starts floe admin on a terminal and waits for its prompt. It also returns the terminal's initial mode.
func shellAt(t *testing.T, address, cache, term string) (*clitest.PTYProcess, *unix.Termios) {
	t.Helper()
	s := clitest.StartOnPTY(t, []string{"FLOE_ADDR=" + address, "XDG_CACHE_HOME=" + cache, "TERM=" + term}, "floe-bin", "admin")
	_, slave := clitest.OpenTerminal(t) // a fresh terminal has the same initial mode as the shell's
	before, err := unix.IoctlGetTermios(int(slave.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	s.Expect(`^floe> `)
	return s, before
}

// The shell prompts for commands and continuation lines. Ctrl-C discards a partial command, and Ctrl-D exits. The
// history is saved for the next shell, readable only by its owner.
func TestShellPromptsAndSavesHistory(t *testing.T) {
	_, address := clitest.StartNode(t)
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
		s.SendAtPrompt(line.keys)
		s.Expect(line.seen)
	}
	s.ExpectExit(before)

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
	s.Send("\x1b[A\x1b[A\r") // up, up
	s.Expect(`floe> topics.*\r\nNews\r\nWeather\r\nfloe> $`)
	s.Send("quit\r")
	s.ExpectExit(before)
}

// Tab completes commands, flags, topics and MEIDs, also after quoted or multi-byte names and on continuation lines.
func TestShellCompletesAtTab(t *testing.T) {
	_, address := clitest.StartNode(t)
	for _, args := range [][]string{{"create", "News", "Net", "Weather", "odd name", "münchen"}, {"meid", "set", "10.0.0.1:38000", "gnb_001"}} {
		clitest.MustRun(t, address, args...)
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
		s.Send(c.keys)
		s.Expect(regexp.QuoteMeta(fmt.Sprintf("\x1b[1Gfloe> %s\x1b[0K", c.line)))
		s.SendAtPrompt("\x03")
		s.Expect(`\^C\r\nfloe> $`)
	}
	s.Send("subscribers N\t\t")
	s.Expect(`\nNet +News +\r\n`)
	s.SendAtPrompt("\x03")
	s.Expect(`\^C\r\nfloe> $`)
	s.Send("link News \\\r")
	s.Expect(`\n\.\.\.> $`)
	s.Send("W\t")
	s.Expect(regexp.QuoteMeta("\x1b[1G...> Weather \x1b[0K"))
}

// At the prompt, SIGTERM stops the shell. On a dumb terminal, Ctrl-C does too.
func TestShellExitsOnSignalAtPrompt(t *testing.T) {
	_, address := clitest.StartNode(t)
	s, before := shellAt(t, address, t.TempDir(), "xterm")
	if err := s.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	s.ExpectExit(before)
	s, before = shellAt(t, address, t.TempDir(), "dumb")
	s.Send("\x03")
	s.ExpectExit(before)
}

func TestShellAsksBeforeItWidensAccess(t *testing.T) {
	_, address := clitest.StartNode(t)
	s, _ := shellAt(t, address, t.TempDir(), "xterm")
	for _, line := range []struct{ keys, seen string }{
		{"access grant 10.0.5.0/24 --publish a --yes; access revoke 10.0.5.0/24\r", `\[y/N\] $`},
		{"n\r", `not confirmed[^\n]*\nfloe> $`},
		{"access revoke 10.0.5.0/24; access list\r", `\[y/N\] $`},
		{"y\r", `no grants`},
	} {
		s.SendAtPrompt(line.keys)
		s.Expect(line.seen)
	}
}
