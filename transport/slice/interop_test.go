package slice

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// diffJSON compares numbers exactly, however they are written.
func diffJSON(t *testing.T, want, got []byte) string {
	parse := func(text []byte) (v any) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		if err := d.Decode(&v); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return v
	}
	return cmp.Diff(parse(want), parse(got), cmp.Comparer(func(a, b json.Number) bool {
		x, _ := new(big.Rat).SetString(string(a))
		y, _ := new(big.Rat).SetString(string(b))
		return x.Cmp(y) == 0
	}))
}

func TestRandomValuesAgreeWithIceForPython(t *testing.T) {
	const callsPerRound = 7
	rounds := 20
	if needs.Soaking("long") {
		rounds = 500
	}
	defs := mustLoad(t, "testdata/Values.ice")
	python := exec.CommandContext(t.Context(), peers.PythonWithIce(t), "../../scripts/peers/py/values.py",
		"testdata/Values.ice", "1", fmt.Sprint(rounds))
	var stderr strings.Builder
	python.Stderr = &stderr
	in, _ := python.StdinPipe()
	out, _ := python.StdoutPipe()
	if err := python.Start(); err != nil {
		t.Fatal(err)
	}
	calls := 0
	for lines := json.NewDecoder(out); lines.More(); calls++ {
		var call struct {
			Operation string
			Mode      byte
			Data      []byte
			Args      json.RawMessage
		}
		if err := lines.Decode(&call); err != nil {
			t.Fatal(err)
		}
		args, err := defs.JSON(call.Operation, call.Data)
		if err != nil {
			t.Fatalf("%x: %v", call.Data, err)
		}
		if d := diffJSON(t, call.Args, args); d != "" {
			t.Fatalf("%s: %s", call.Operation, d)
		}
		if mode, err := defs.Mode(call.Operation); mode != call.Mode || err != nil {
			t.Fatalf("%s has mode %d, want %d: %v", call.Operation, mode, call.Mode, err)
		}
		encoded, err := defs.Encode(call.Operation, call.Args)
		sameFormat := call.Data[5] == 1 && call.Operation != "compact"
		if err != nil || sameFormat && !bytes.Equal(encoded, call.Data) {
			t.Fatalf("%s %s:\n got %x\nwant %x: %v", call.Operation, args, encoded, call.Data, err)
		}
		fmt.Fprintln(in, base64.StdEncoding.EncodeToString(encoded))
	}
	if err := python.Wait(); err != nil || calls != rounds*callsPerRound {
		t.Fatalf("after %d calls: %v\n%s", calls, err, &stderr)
	}
}

func TestEveryFileOfIceIsParsed(t *testing.T) {
	if _, err := os.Stat(systemDirs[0]); err != nil {
		needs.Missing(t, "zeroc-ice-slice")
	}
	defs, err := mustLoad(t, systemDirs[0]).Only([]string{"IceGrid::ObjectObserver"})
	if err != nil {
		t.Fatal(err)
	}
	expectText(t, defs, "objectRemoved", "0161 0162", `objectRemoved(id={name="a", category="b"})`)
}
