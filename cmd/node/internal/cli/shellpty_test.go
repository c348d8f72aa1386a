package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// shellAt starts floe admin on a terminal and waits for its prompt. It returns how the terminal was before.
func shellAt(t *testing.T, address, cache, term string) (*seat, *unix.Termios) {
	t.Helper()
	s := sit(t, []string{"FLOE_ADDR=" + address, "XDG_CACHE_HOME=" + cache, "TERM=" + term}, "floe-bin", "admin")
	_, far := openTerminal(t) // a new one, as that of the shell was
	before, err := unix.IoctlGetTermios(int(far.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	s.sees(`^floe> `)
	return s, before
}

// Who sits at the shell is prompted, also for the rest of a command; Ctrl-C drops what is there of one, Ctrl-D leaves,
// and the next shell has the lines of this one, which nobody else may read.
func TestShellOnATerminal(t *testing.T) {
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
		s.types(line.keys)
		s.sees(line.seen)
	}
	s.leaves(before)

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
	s.types("\x1b[A\x1b[A\r") // up, up
	s.sees(`floe> topics.*\r\nNews\r\nWeather\r\nfloe> $`)
	s.types("quit\r")
	s.leaves(before)
}

// Tab goes on with commands, flags, topics and MEIDs, behind names in quotes and letters of more than a byte, too, and on the next line of a command.
func TestShellCompletesAtTab(t *testing.T) {
	_, address := start(t)
	for _, args := range [][]string{{"create", "News", "Net", "Weather", "odd name", "münchen"}, {"meid", "set", "10.0.0.1:38000", "gnb_001"}} {
		if code, _, errs := runLive(address, args...); code != 0 {
			t.Fatal(args, errs)
		}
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
		s.types(c.keys)
		s.sees(regexp.QuoteMeta(fmt.Sprintf("\x1b[1Gfloe> %s\x1b[0K", c.line)))
		s.types("\x03")
		s.sees(`\^C\r\nfloe> $`)
	}
	s.types("subscribers N\t\t")
	s.sees(`\nNet +News +\r\n`)
	s.types("\x03")
	s.sees(`\^C\r\nfloe> $`)
	s.types("link News \\\r")
	s.sees(`\n\.\.\.> $`)
	s.types("W\t")
	s.sees(regexp.QuoteMeta("\x1b[1G...> Weather \x1b[0K"))
}

// A shell that waits for somebody to type ends by SIGTERM, and by Ctrl-C where the terminal is a simple one.
func TestShellEndsAtItsPrompt(t *testing.T) {
	_, address := start(t)
	s, before := shellAt(t, address, t.TempDir(), "xterm")
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	s.leaves(before)
	s, before = shellAt(t, address, t.TempDir(), "dumb")
	s.types("\x03")
	s.leaves(before)
}

func TestPruningByAnEmptyFileAsksFirst(t *testing.T) {
	_, address := start(t)
	if code, _, errs := runLive(address, "create", "A"); code != 0 {
		t.Fatal(errs)
	}
	for _, step := range [][2]string{{"n\r", "nothing was changed"}, {"y\r", "- topic A"}} {
		s := sit(t, []string{"FLOE_ADDR=" + address}, "floe-bin", "apply", "--prune", savedAs(t, "empty", ""))
		s.sees(`destroy every topic\? \[y/N\]`)
		s.types(step[0])
		s.sees(step[1])
	}
}
