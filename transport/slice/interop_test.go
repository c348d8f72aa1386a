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

// iceCall is a call that Ice for Python has encoded, with the JSON that is expected for it.
type iceCall struct {
	Operation      string
	Mode           byte
	Data           []byte
	Args, NodeArgs json.RawMessage
}

func (c *iceCall) checkCommandLine(t *testing.T, defs *Definitions) {
	args, err := defs.JSON(c.Operation, c.Data)
	if err != nil {
		t.Fatalf("%x: %v", c.Data, err)
	}
	if d := diffJSON(t, c.Args, args); d != "" {
		t.Fatalf("%s: %s", c.Operation, d)
	}
	if mode, err := defs.Mode(c.Operation); mode != c.Mode || err != nil {
		t.Fatalf("%s has mode %d, want %d: %v", c.Operation, mode, c.Mode, err)
	}

	want := c.checkNode(t, defs)
	inputs := []json.RawMessage{c.NodeArgs, c.Args}
	if c.Operation == "defaults" { // the command line leaves out what is unset, and so gets the default back
		inputs = inputs[:1]
	}
	for _, args := range inputs {
		if got, err := defs.Encode(c.Operation, args); !bytes.Equal(got, want) {
			t.Fatalf("%s %s:\n got %x\nwant %x: %v", c.Operation, args, got, want, err)
		}
	}
}

// checkNode returns a node's encoding of the call.
func (c *iceCall) checkNode(t *testing.T, defs *Definitions) []byte {
	args, err := defs.AppendJSON(nil, c.Operation, c.Data, maxOutput)
	if err != nil {
		t.Fatalf("%x: %v", c.Data, err)
	}
	if d := diffJSON(t, c.NodeArgs, args); d != "" {
		t.Fatalf("%s: %s", c.Operation, d)
	}

	encoded, mode, err := defs.AppendEncapsulation(nil, c.Operation, c.NodeArgs, maxOutput)
	sameFormat := c.Data[5] == 1 && c.Operation != "compact"
	if err != nil || sameFormat && !bytes.Equal(encoded, c.Data) {
		t.Fatalf("%s %s:\n got %x\nwant %x: %v", c.Operation, args, encoded, c.Data, err)
	}
	if mode != c.Mode {
		t.Fatalf("%s has mode %d, want %d", c.Operation, mode, c.Mode)
	}
	return encoded
}

func TestRandomValuesAgreeWithIceForPython(t *testing.T) {
	const callsPerRound, builtinCalls = 8, 4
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
		var call iceCall
		if err := lines.Decode(&call); err != nil {
			t.Fatal(err)
		}
		if builtinOperations[call.Operation] == nil {
			call.checkCommandLine(t, defs)
		}
		fmt.Fprintln(in, base64.StdEncoding.EncodeToString(call.checkNode(t, defs)))
	}
	if err := python.Wait(); err != nil || calls != rounds*callsPerRound+builtinCalls {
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
