package event

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
)

// replayed replays text without a node. It returns the topic and time of each event, and stderr with the error.
func replayed(ctx context.Context, speed, text string) (events, stderr string) {
	var out, errs strings.Builder
	begun, source := time.Now(), recording{sources: map[string]bool{}}
	source.speed, _ = parseSpeed(speed)
	r := replay{Session: &command.Session{Process: command.Process{Err: &errs}}, verbose: true, size: int64(len(text))}
	r.publish = func(_ context.Context, batch []api.Publish) (int, error) {
		fmt.Fprintf(&out, "%s@%v ", batch[0].Topic, time.Since(begun))
		time.Sleep(time.Millisecond)
		return 1, nil
	}
	if err := r.run(ctx, strings.NewReader(text), source.parse); err != nil {
		errs.WriteString(err.Error())
	}
	return strings.TrimSpace(out.String()), errs.String()
}

func TestReplayKeepsThePace(t *testing.T) {
	const text = `{"topic":"a","time":"2026-01-01T00:00:10Z"}
		{"topic":"b","time":"2026-01-01T00:00:12Z"}
		{"topic":"untimed"}
		{"topic":"back","time":"2026-01-01T00:00:01Z"}
		{"topic":"c","time":"2026-01-01T00:00:07Z"}`
	virtual.Test(t, func(t *testing.T) {
		for speed, want := range map[string]string{
			"1":   "a@0s b@2s untimed@2.001s back@2.002s c@8s",
			"10":  "a@0s b@200ms untimed@201ms back@202ms c@800ms",
			"max": "a@0s b@1ms untimed@2ms back@3ms c@4ms",
		} {
			got, stderr := replayed(t.Context(), speed, text)
			if got != want || strings.Contains(stderr, "4 events published so far, ") != (speed == "1") {
				t.Errorf("speed %s: got %s, want %s\n%s", speed, got, want, stderr)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, stderr := replayed(ctx, "1e-300", text); stderr != "line 2: interrupted; before that line, published 1 event" {
			t.Error(stderr)
		}
	})
}

func TestReplaySkipsCopiesAndReportsLosses(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		got, stderr := replayed(t.Context(), "1", `{"topic":"A","missed":2}
			{"topic":"B","via":"A","gap":"why"}
			{"topic":"C","via":"filtered out"}`+"\r\n\r\n\ufeff"+`{"missed":3}`)
		want := "warning: the recording missed 5 events\nwarning: the recording has 1 gap, where events may be missing\n" +
			"published 2 events; skipped 1 event that links had copied\n"
		if got != "A@0s C@1ms" || stderr != want {
			t.Errorf("got %s\n%s", got, stderr)
		}
	})
	r := recording{sources: map[string]bool{}}
	for i := range maxSources + 1 {
		r.isCopy(&api.Publish{Topic: fmt.Sprint(i)})
	}
	if len(r.sources) != maxSources || !r.isCopy(&api.Publish{Via: new(fmt.Sprint(maxSources))}) {
		t.Errorf("with %d sources, a copy was not recognized", len(r.sources))
	}
}

var badRecordedLines = map[string]string{
	"A\tmessage": "not a JSON object", `{"topic":"A","da`: "incomplete", `{"topic":"A"}{}`: "text follows",
	`{"topic":"A","contxt":{}}`: `unknown field "contxt"`, `{"topic":"A","mode":"x"}`: `the field "mode" cannot be a JSON string`,
	`{"topic":"A","data":"?"}`: "base64", `{"topic":"A","time":"noon"}`: "not a time such as", "{\"topic\":\"\xff\"}": "not UTF-8",
	`{}`: `"topic" is missing`, `{"data":"","missed":1}`: `"topic" is missing`, `{"topic":"A","args":{}}`: "needs --slice",
	`{"topic":"none"}`: "none", `{"topic":"A","mode":3}`: "the mode is 3",
	`{"topic":"A","data":"AA==","encapsulation":true}`: "not an Ice encapsulation",

	`{"topic":"A","text":"a\ud83db"}`:        "unpaired surrogate",
	`{"topic":"A","context":{"k":"\udc00"}}`: "unpaired surrogate",
}

func FuzzRecordedLine(f *testing.F) {
	for line := range badRecordedLines {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		r := recording{speed: 1, sources: map[string]bool{}, latest: time.Unix(0, 0)}
		step, _ := r.parse(line)
		if _, err := json.Marshal(step.event); err != nil || step.due < 0 {
			t.Fatalf("due after %v: %v", step.due, err)
		}
	})
}

// expectRun runs floe, checks its exit code and parts of its stderr, and returns its stdout.
func expectRun(t *testing.T, address, stdin, args string, code int, parts ...string) string {
	t.Helper()
	var out, errs syncbuf.Buffer
	got := clitest.Run(t.Context(), strings.Fields(args+" --timeout 1m --addr "+address), command.Process{In: strings.NewReader(stdin), Out: &out, Err: &errs, Env: clitest.NoEnv})
	for _, part := range append(parts, "") {
		if got != code || !strings.Contains(errs.String(), part) {
			t.Fatalf("%s: exit %d with %q, want %d with %q", args, got, errs.String(), code, part)
		}
	}
	return out.String()
}

func sliceFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "A.ice")
	const text = "module M { interface I { idempotent void set(int n); void ping(); } interface J { void ping(int n); }" +
		" interface K { void note(long at, string text); } }"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPubReplaysAndEncodesThroughANode(t *testing.T) {
	p, slice := newPipeline(t), " --slice "+sliceFile(t)
	const good = `{"topic":"A","cost":0,"text":"a"}` + "\n"
	for bad, cause := range badRecordedLines {
		expectRun(t, p.address, good+"\n"+good+bad+"\n"+good, "pub --replay -", 1, "line 4: ", cause, "published 2 events")
		if last := p.expect("a", "a"); len(last.Context) > 0 {
			t.Fatalf("the context became %v", last.Context)
		}
	}
	expectRun(t, p.address, `{"topic":"A","text":"\ud83d\ude00\ufffd"}`, "pub --replay -", 0, "published 1 event")
	p.expect("😀\ufffd")
	large := strings.Repeat("x", 300<<10)
	expectRun(t, p.address, `{"topic":"B","subject":"B","text":"b"}`+"\n"+`{"text":"`+large+`"}`+"\n"+good, "pub A --replay -", 0, "published 3 events")
	p.expect("b", large, "a")
	expectRun(t, p.proxy(new(atomic.Int32)).URL, good+`{"topic":"A","data":"Y3V0"}`+"\n", "pub --replay -", 3, "lines 1 to 2: ", "0 events, and perhaps 2 more")
	p.expect("a", "cut")

	const set65 = "\x0a\x00\x00\x00\x01\x01A\x00\x00\x00"
	expectRun(t, p.address, "\ufeff"+`{"n":65}`, "pub A - --op set"+slice, 0)
	expectRun(t, p.address, `{"n":65}`+"\n{}\n", "pub A --lines --op set"+slice, 1, `line 2: cannot encode set: "n" (int) is missing`)
	expectRun(t, p.address, `{"topic":"A","operation":"set","args":{"n":65}}`, "pub --replay -"+slice, 0)
	for range 3 {
		if ev := p.expect(set65); *ev.Mode != 2 || ev.Operation != "set" || !ev.Encapsulation || ev.Time.IsZero() {
			t.Errorf("got %+v", ev)
		}
	}
	const set3 = `{"topic":"A","operation":"set","data":"AAAA","args":{"n": 3}}` + "\n"
	expectRun(t, p.address, set3, "pub --replay -", 0)
	expectRun(t, p.address, set3+strings.Replace(set3, "3", "9", 1), "pub --replay -"+slice, 1, `line 2: "args" and "data" differ`)
	p.expect("\x00\x00\x00", "\x00\x00\x00")
	expectRun(t, p.address, "", "pub A --op ping"+slice, 1, "ambiguous")
	expectRun(t, p.address, "", "pub A --op ping --interface I"+slice, 0)
	p.expect("\x06\x00\x00\x00\x01\x01")
	for _, args := range []string{"", "A --speed 2", "--replay - --speed 0", "--replay - --speed NaN", "--replay - --op x", "A x --replay -",
		"--replay - --subject", "A --interface I", "A" + slice, "A --op set --ice-string" + slice} {
		expectRun(t, p.address, "", "pub "+args, 2)
	}
}

func TestPubTakesALongAsAStringAndRefusesHalfACharacter(t *testing.T) {
	p, slice := newPipeline(t), " --slice "+sliceFile(t)
	expectRun(t, p.address, `{"at":1,"text":"\ud83d"}`, "pub A - --op note"+slice, 1, `text: the text has the unpaired surrogate \ud83d`)

	const note = "\x0f\x00\x00\x00\x01\x01" + "\x01\x00\x00\x00\x00\x00\x00\x00" + "\x00"
	const line = `{"topic":"A","operation":"note","encapsulation":true,"data":"DwAAAAEBAQAAAAAAAAAA","args":{"at":"1","text":""}}`
	expectRun(t, p.address, `{"at":"1","text":""}`, "pub A - --op note"+slice, 0)
	expectRun(t, p.address, line, "pub --replay -"+slice, 0)
	p.expect(note, note)
}

func TestReplayEndsWhileItsFileGrows(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "run.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.WriteString(`{"topic":"A"}` + "\n")
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		f.WriteString("appended\n")
		io.WriteString(w, "{}")
	}))
	defer node.Close()
	expectRun(t, node.URL, "", "pub --replay "+f.Name(), 0, "published 1 event\n")
}

func TestSubShowsValuesAndRecordsLosses(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"subscribed":true}
			{"missed":2}
			{"missed":1,"event":{"topic":"A","operation":"set","data":"AAAA","time":"2027-01-01T00:00:00Z"}}
			{"event":{"topic":"A","operation":"set","data":"","time":"2027-01-01T00:00:00Z"}}
			{"event":{"topic":"A","operation":"log","data":"aGk="}}
			{"event":{"topic":"A","operation":"message","data":"AAAA"}}
			{"gap":"why"}
			{"error":{"kind":"forbidden","message":"over"}}`)
	}))
	defer node.Close()
	slice := " --slice " + sliceFile(t)
	for args, want := range map[string][]string{
		"":                {"\tencapsulation:0a000000010103000000\n", "\tencapsulation:07000000010100\n", "\thi\n", "\thex:000000\n"},
		slice:             {"A\tset\t0\t\tset(n=3)\n", "0100\tnot decoded: the event does not match ::M::I::set: n: ", "\thi\tnot decoded: ", "hex:"},
		slice + " --json": {`Z","args":{"n":3},"missed":3}`, `Z","undecoded":"the event does not match`, `\"log\""}`, `"data":"AAAA"`, `{"gap":"why"}`},
	} {
		lines := strings.SplitAfter(expectRun(t, node.URL, "", "sub A"+args, api.Forbidden.Exit(), "missed 3 events in all"), "\n")
		for i, part := range want {
			if len(lines) != len(want)+1 || !strings.Contains(lines[i], part) {
				t.Fatalf("%s: line %d of %q lacks %q", args, i+1, lines, part)
			}
		}
	}
}

func TestLineBufferWritesSoonAndReportsAFailure(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var out syncbuf.Buffer
		b := lineBuffer{to: &out}
		b.Write([]byte("a\n"))
		if time.Sleep(2 * lineBufferDelay); out.String() != "a\n" {
			t.Errorf("got %q after the delay", out.String())
		}
		if b.Write(make([]byte, lineBufferSize)); len(out.String()) != 2+lineBufferSize {
			t.Error("a full buffer was not written")
		}
		_, closed := io.Pipe()
		closed.Close()
		failed := make(chan struct{})
		broken := lineBuffer{to: closed, failed: func() { close(failed) }}
		broken.Write([]byte("a\n"))
		if <-failed; broken.flush() == nil {
			t.Error("the error was lost")
		}
	})
}
