package cli

import (
	"io"
	"os"
	"strings"
	"testing"
)

func TestPubWarnsOfAPipeThatItDoesNotRead(t *testing.T) {
	_, address := start(t)
	mustRun(t, address, "create", "a")
	pipe, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	w.Close()
	for args, want := range map[string]bool{"pub a": true, "pub a text": false, "pub a -": false} {
		var errs safeBuffer
		code := run(t.Context(), strings.Fields(args+" --addr "+address), stdio{pipe, io.Discard, &errs, patientEnv, nil})
		if code != 0 || strings.Contains(errs.String(), "DATA is missing") != want {
			t.Errorf("%s: exit %d: %s", args, code, errs.String())
		}
	}
}
