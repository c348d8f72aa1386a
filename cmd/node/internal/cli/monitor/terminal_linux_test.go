package monitor

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/transport/http/api"
)

func TestFindingIsWrappedOnATerminalButAPathIsNot(t *testing.T) {
	master, slave := clitest.OpenTerminal(t)
	if err := unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 20}); err != nil {
		t.Fatal(err)
	}
	const text = "events of topic äö are in /a/path/longer/than/a/line now"
	s := &command.Session{Process: command.Process{Out: slave}}
	printFindings(s, "problems", []string{text}, []api.StatusFinding{{Code: "spool", Text: text}})
	screen, err := bufio.NewReader(master).ReadString(']')
	const want = "\nproblems:\n  events of topic äö\n      are in\n      /a/path/longer/than/a/line\n      now [spool]"
	if got := strings.ReplaceAll(screen, "\r", ""); err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestTopHasALegendOnlyOnATerminal(t *testing.T) {
	master, slave := clitest.OpenTerminal(t)
	var piped strings.Builder
	for _, out := range []io.Writer{slave, &piped} {
		if err := showRates(&command.Session{Process: command.Process{Out: out}}, topRates{}, 10, false); err != nil {
			t.Fatal(err)
		}
	}
	fmt.Fprint(slave, "$")
	screen, err := bufio.NewReader(master).ReadString('$')
	if legend := "FAILING: receivers with errors"; err != nil || !strings.Contains(screen, legend) || strings.Contains(piped.String(), legend) {
		t.Errorf("on a terminal: %q, %v; in a pipe: %q", screen, err, piped.String())
	}
}
