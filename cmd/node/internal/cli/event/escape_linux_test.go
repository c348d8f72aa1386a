package event

import (
	"bufio"
	"bytes"
	"io"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/transport/http/api"
)

func TestPayloadIsEscapedOnlyForATerminal(t *testing.T) {
	ev := &api.Received{Topic: "a\tb", Operation: "\xff", Context: map[string]string{"k": "\r"}, Data: []byte("\t\u009b")}
	const fields = "a\\tb\t\\xff\t0\tk=\\u000d\t"
	printTo := func(out io.Writer) error {
		p := eventPrinter{Session: &command.Session{Process: command.Process{Out: out}}, lines: &lineBuffer{to: out, failed: t.Fail}}
		if err := p.event(api.Event{Received: ev}); err != nil {
			return err
		}
		return p.finish()
	}
	var pipe bytes.Buffer
	if err := printTo(&pipe); err != nil || pipe.String() != fields+"\t\u009b\n" {
		t.Errorf("pipe: %q, %v", pipe.String(), err)
	}
	master, slave := clitest.OpenTerminal(t)
	if err := printTo(slave); err != nil {
		t.Fatal(err)
	}
	if got, err := bufio.NewReader(master).ReadString('\r'); got != fields+`\t\u009b`+"\r" {
		t.Errorf("terminal: %q, %v", got, err)
	}
}
