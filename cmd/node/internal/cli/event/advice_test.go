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

func TestPubWarnsOfAFileThatItDoesNotRead(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "create", "a")
	for path, want := range map[string]bool{clitest.WriteTemp(t, "data", "x"): true, clitest.WriteTemp(t, "empty", ""): false, os.DevNull: false} {
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		var errs syncbuf.Buffer
		code := clitest.Run(t.Context(), []string{"pub", "a", "--addr", address}, command.Process{In: file, Out: io.Discard, Err: &errs, Env: clitest.PatientEnv})
		file.Close()
		if code != 0 || strings.Contains(errs.String(), "DATA is missing") != want {
			t.Errorf("%s: exit %d: %s", path, code, errs.String())
		}
	}
}
