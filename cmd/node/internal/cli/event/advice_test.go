package event

import (
	"io"
	"os"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/syncbuf"
)

func TestPubWarnsOfAPipeThatItDoesNotRead(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "create", "a")
	pipe, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	w.Close()
	for args, want := range map[string]bool{"pub a": true, "pub a text": false, "pub a -": false} {
		var errs syncbuf.Buffer
		code := clitest.Run(t.Context(), strings.Fields(args+" --addr "+address), command.Process{In: pipe, Out: io.Discard, Err: &errs, Env: clitest.PatientEnv})
		if code != 0 || strings.Contains(errs.String(), "DATA is missing") != want {
			t.Errorf("%s: exit %d: %s", args, code, errs.String())
		}
	}
}
