package cluster

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// farHost is the address of the other cluster that an export names; see spoolHost.
const farHost = "127.254.0.6"

// endCount matches the end of a table or map, to which releases up to v0.6.0 add a count.
var endCount = regexp.MustCompile(`^(\w+\|end)\|\d+`)

// exportedLines returns the files of an export by name, without their comments and counts.
func exportedLines(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	noError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		for line := range strings.Lines(harness.ReadFile(t, filepath.Join(dir, name))) {
			if !strings.HasPrefix(line, "#") {
				files[name] += endCount.ReplaceAllString(line, "$1")
			}
		}
		return nil
	}))
	return files
}

// A new cluster that has applied the export of a release exports the same commands and routes.
func TestReleaseExportApplies(t *testing.T) {
	forEachFixture(t, "export", func(t *testing.T, export string) {
		serveSubscribersAt(t, farHost, nil) // keeps other runs of this test off the address
		startFar(t, "")
		n := floetest.StartNode(t, "n1")
		n.TokenFile = harness.TempFile(t, n.Must("token", "add", "root", "--role", "cluster"))
		n.Must("token", "add", "sensors", "--role", "publish") // an export has no tokens
		n.Must("apply", export)
		again := t.TempDir()
		n.Must("export", again)
		got, want := exportedLines(t, again), exportedLines(t, export)
		if _, ok := want["groups.txt"]; !ok { // below cluster version 10, an export had no such file
			want["groups.txt"] = "group none\n"
		}
		if _, ok := want["rmr.txt"]; !ok { // nor this one below version 12
			want["rmr.txt"] = "routes relay off\nroutes listeners none\n"
		}
		if _, ok := want["slice.txt"]; !ok {
			want["slice.txt"] = "slice none\n"
		}
		if !strings.Contains(want["access.txt"], "keep tokens") { // nor this line
			want["access.txt"] += "keep tokens --except sensors\n"
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("exported\n%s\nwant\n%s", got, want)
		}
	})
}

// startFar starts the other cluster, to whose topic News the fixtures link.
func startFar(t *testing.T, program string) *floetest.Node {
	far := floetest.NewNode(t, "far")
	far.IP, far.Program = farHost, program
	far.Start()
	far.WaitReady()
	far.Must("create", "News")
	return far
}

// recordEvents runs a program as node and as recorder, and returns the first count events that publish causes.
func recordEvents(t *testing.T, program string, count int, publish func(*floetest.Node)) string {
	n := floetest.NewNode(t, "n1")
	n.Program = program
	n.Start()
	n.WaitReady()
	n.Must("create", "A", "B")
	n.Must("link", "A", "B", "5")
	recorder, out := background(t, program, "sub", "--addr", n.HTTP(), "--json", "--match", ">", "--name", "recorder",
		"--count", fmt.Sprint(count), "--slice", harness.TempFile(t, weatherSlice))
	waitUntil(t, "recorder", func() bool { return strings.Contains(n.Must("clients"), "recorder") })
	publish(n)
	timeout := time.AfterFunc(floetest.Patience, func() { _ = recorder.Process.Kill() })
	defer timeout.Stop()
	text, err := io.ReadAll(out)
	noError(t, err)
	noError(t, recorder.Wait())
	return string(text)
}

const weatherSlice = "module Demo { interface Weather { idempotent void report(string sensor, double temperature); } }"

// writeRecording records six events of different kinds, and the copies that a link makes of two.
func (r release) writeRecording(t *testing.T) {
	text := recordEvents(t, r.program(t), 8, func(n *floetest.Node) {
		publishNumbered(t, n, 0, 1)
		n.Must("pub", "A", "--slice", harness.TempFile(t, weatherSlice), "--op", "report", `{"sensor": "s1", "temperature": 20.5}`)
		n.Must("pub", "A", "too costly for the link", "--cost", "9", "--context", "unit=°C")
		n.Must("pub", "B", "\xff\x01\n")
		n.Must("pub", "B")
		n.Must("pub", "--subject", "no.topic", "last")
	})
	harness.WriteFile(t, r.file("recording.jsonl"), text)
}

// recordedEvents returns the events of a recording by subject, without their times.
func recordedEvents(t *testing.T, recording string) map[any][]map[string]any {
	t.Helper()
	events := map[any][]map[string]any{}
	for line := range strings.Lines(recording) {
		var event map[string]any
		noError(t, json.Unmarshal([]byte(line), &event))
		delete(event, "time")
		events[event["subject"]] = append(events[event["subject"]], event)
	}
	return events
}

func TestReleaseRecordingReplays(t *testing.T) {
	forEachFixture(t, "recording.jsonl", func(t *testing.T, path string) {
		want := harness.ReadFile(t, path)
		got := recordEvents(t, floetest.Binary(), strings.Count(want, "\n"), func(n *floetest.Node) {
			n.Must("pub", "--replay", path)
		})
		if !reflect.DeepEqual(recordedEvents(t, got), recordedEvents(t, want)) {
			t.Errorf("the subscriber got\n%swant\n%s", got, want)
		}
	})
}

// undoableState is stateText without the ids of topics and the serials of subscribers, which an undo assigns again.
func undoableState(t *testing.T, n *floetest.Node) string {
	return regexp.MustCompile(`(?m)^((?:topic|subscriber) .*) \d+$`).ReplaceAllString(stateText(t, n), "$1")
}

// writeUndo saves a node after an apply that has pruned routes and the links of a topic with a subscriber, and the undo file.
// Up to v0.15.0, the topic goes too.
func (r release) writeUndo(t *testing.T) {
	n := r.startNode(t)
	n.Must("create", "A", "B")
	n.Must("link", "A", "B", "5")
	n.Must("link", "B", "A")
	n.Must("policy", "set", "B", "--durable", "--keep", fixtureKeep)
	subscribeForever(t, n, "B", "nobody:tcp -h 127.0.0.1 -p 9")
	n.Must("routes", "load", harness.TempFile(t, manyRoutes(20)))
	files := map[string]string{"content.txt": undoableState(t, n)}
	out := r.run(t, "apply", "--addr", n.HTTP(), "--prune", "--yes",
		harness.TempFile(t, "create A C\n"), harness.TempFile(t, manyRoutes(10)))
	files["apply.undo"] = harness.ReadFile(t, regexp.MustCompile(`/\S+\.undo`).FindString(out))
	n.Kill()
	pack(t, r.file("undo.tar.gz"), files, n)
}

func TestReleaseUndoFileApplies(t *testing.T) {
	forEachFixture(t, "undo.tar.gz", func(t *testing.T, archive string) {
		n, dir := startUnpacked(t, archive)
		want := harness.ReadFile(t, filepath.Join(dir, "content.txt"))
		if undoableState(t, n) == want {
			t.Fatal("there is nothing to undo")
		}
		n.Must("apply", "--yes", filepath.Join(dir, "apply.undo"))
		if got := undoableState(t, n); got != want {
			t.Errorf("state is\n%s\nwant\n%s", got, want)
		}
	})
}
