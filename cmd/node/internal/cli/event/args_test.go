package event

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/syncbuf"
)

func TestPubLetsTheNodeEncodeArgs(t *testing.T) {
	p := newPipeline(t)
	expectRun(t, p.address, "", `pub A --args --op set {"n":65}`, 1, "floe slice load")
	clitest.MustRun(t, p.address, "slice", "load", sliceFile(t), "--interface", "I", "--yes")

	const set65 = "\x0a\x00\x00\x00\x01\x01A\x00\x00\x00"
	expectRun(t, p.address, "\ufeff"+`{"n":65}`, "pub A - --args --op set", 0)
	expectRun(t, p.address, `{"n":65}`+"\n{}\n", "pub A --args --lines --op set", 1, "line 2: ", `"n" (int) is missing`)
	expectRun(t, p.address, `{"n":65}`+"\n{\n", "pub A --args --lines --op set", 1, "line 2: ", "not JSON")
	expectRun(t, p.address, `{"topic":"A","operation":"set","args":{"n":65}}`, "pub --replay - --args", 0)
	for range 4 {
		if ev := p.expect(set65); *ev.Mode != 2 || ev.Operation != "set" {
			t.Errorf("got %+v", ev)
		}
	}
	expectRun(t, p.address, "", "pub A --args --op ping", 0)
	p.expect("\x06\x00\x00\x00\x01\x01")

	expectRun(t, p.address, `{"topic":"A","operation":"set","data":"","args":{"n":1}}`, "pub --replay - --args", 1, `delete "data"`)
	expectRun(t, p.address, "", "pub A --args {}", 2, "--args needs --op")
	expectRun(t, p.address, "", "pub A --args --op set --ice-string", 2, "mutually exclusive")
	expectRun(t, p.address, "", "pub A --args --op set --slice x", 2, "mutually exclusive")
}

func TestSubShowsTheValuesThatTheNodeDecodes(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "create", "A", "--timeout", "1m")
	slice := sliceFile(t)
	sub := func(flags string) string {
		var out syncbuf.Buffer
		errs := &hookedWriter{before: func(text string) {
			if strings.HasPrefix(text, "subscribed") {
				expectRun(t, address, "", `pub A --op set {"n":65} --slice `+slice, 0)
				expectRun(t, address, "", "pub A x", 0)
			}
		}}
		args := strings.Fields("sub A --args --count 2 --timeout 1m --addr " + address + flags)
		if code := clitest.Run(t.Context(), args, command.Process{Out: &out, Err: errs, Env: clitest.NoEnv}); code != 0 {
			t.Fatalf("exit %d: %s", code, errs.String())
		}
		return out.String()
	}

	if got := sub(""); strings.Count(got, "not decoded: the cluster has no Slice definitions") != 2 {
		t.Errorf("without definitions: got %s", got)
	}
	clitest.MustRun(t, address, "slice", "load", slice, "--yes")
	if got := sub(""); !strings.HasPrefix(got, "A\tset\t0\t\tset(n=65)\nA\tmessage\t0\t\tx\tnot decoded: ") {
		t.Errorf("got %q", got)
	}

	recorded := sub(" --json")
	first, second, _ := strings.Cut(recorded, "\n")
	if !strings.HasSuffix(first, `"args":{"n":65}}`) || strings.Contains(first, `"data"`) || !strings.Contains(second, `"undecoded":`) {
		t.Errorf("recorded %s", recorded)
	}
	for flags, want := range map[string]string{"": `{"n":65}`, " --slice " + slice: "set(n=65)", " --json": `"args":{"n":65}}`} {
		if got := expectRun(t, address, recorded, "sub --recording - --count 1"+flags, 0); !strings.HasSuffix(got, want+"\n") {
			t.Errorf("%q: got %q, want it to end in %q", flags, got, want)
		}
	}
	expectRun(t, address, recorded, "pub --replay - --args", 0, "published 2 events")
	expectRun(t, address, recorded, "sub --recording - --args", 2, "--slice")
}
