package graph

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest/syncbuf"
)

func TestPrintedUndoRestoresAGraphTooLargeForRevert(t *testing.T) {
	_, address := clitest.StartNode(t)
	state := t.TempDir()
	floe := clitest.Runner(t, address, state)
	var script strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&script, "create %0250d\n", i)
	}
	floe(0, script.String(), "apply", "-")
	floe(1, "", "apply", "--prune", "-")
	_, note := floe(0, "", "apply", "--prune", "--allow-empty", "-")
	if strings.Contains(note, "floe revert") || !strings.Contains(note, "to undo: floe apply "+state) {
		t.Fatalf("stderr: %s", note)
	}
	if out := clitest.RunPrinted(t, note); strings.Count(out, "+ topic") != 2000 {
		t.Errorf("the undo printed %.500s", out)
	}

	gone := t.TempDir()
	t.Chdir(gone)
	t.Setenv("TMPDIR", os.DevNull)
	if err := os.Remove(gone); err != nil {
		t.Fatal(err)
	}
	_, note = clitest.Runner(t, address, os.DevNull)(1, "", "apply", "--prune", "--allow-empty", "-")
	if graph, _ := floe(0, "", "graph"); graph != script.String() || !strings.Contains(note, "cannot be saved") {
		t.Errorf("without a place for the undo file: %d bytes of the graph are left; %s", len(graph), note)
	}
}

func TestExportedDirectoryDetectsDriftAndAppliesTheReviewedDiff(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe, dir := clitest.Runner(t, address, t.TempDir()), t.TempDir()
	floe(1, "", "apply", "--prune", dir)
	for name, text := range map[string]string{"README.md": "create stale", ".hidden.txt": "a draft", "notes": "a draft"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	floe(0, "create A B; link A B 1; policy set A --durable", "apply", "-")
	floe(0, "", "export", dir)
	if _, note := floe(0, "", "apply", "--prune", "--diff", "--exit-code", dir, dir+"/routes.txt"); strings.Count(note, "skipped") != 1 {
		t.Errorf("stderr: %s", note)
	}
	floe(0, "create C; meid set h:1 m", "admin")
	diff, note := floe(1, "", "apply", "--prune", "--diff", "--exit-code", dir)
	if diff != "- topic C\n- mme_ar|h:1|m\n" {
		t.Errorf("diff: %s", diff)
	}
	for _, misuse := range []string{"--if-plan=", "--exit-code", "--only=links"} {
		floe(2, "", "apply", misuse, dir)
	}
	floe(1, "", "apply", "--prune", "--if-plan", "other", dir)
	floe(0, "", "apply", "--prune", "--if-plan", clitest.LastWord(note), dir)
	floe(0, "", "apply", "--prune", "--diff", "--exit-code", dir)
	const table = "newrt|start\nmse|1000|-1|h:1\nnewrt|end|1\n"
	_, note = floe(1, table, "apply", "--diff", "--exit-code", "-")
	floe(1, table, "apply", "--if-plan", "other", "-")
	floe(0, table, "apply", "--if-plan", clitest.LastWord(note), "-")
	floe(0, table, "apply", "--diff", "--exit-code", "-")
}

func TestLinkLinesShareRequests(t *testing.T) {
	_, address := clitest.StartNode(t)
	var requests atomic.Int32
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/links") {
			requests.Add(1)
		}
		node.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	floe := clitest.Runner(t, proxy.Listener.Addr().String(), t.TempDir())
	script := strings.Repeat("link A B 1\nunlink A B\n", 25) +
		"link A B 2\nlink A B 3\nlink A B 4 --replace\nlink A --to-messages 7\nunlink A rmr:7\nlink B A\n"
	floe(0, "create A B", "apply", "--prune", "-")
	_, errs := floe(1, script, "admin")
	if want := "line 52: error: \"B\": link exists; --replace changes its cost\n"; errs != want || requests.Load() > 28 {
		t.Errorf("%d requests, stderr %q", requests.Load(), errs)
	}
	if links, _ := floe(0, "", "links"); links != "A to B with cost 4\nB to A with cost 0\n" {
		t.Errorf("links: %s", links)
	}
	if _, errs := floe(1, "", "apply", "--prune", "-"); !strings.Contains(errs, "--allow-empty permits it") {
		t.Errorf("stderr: %s", errs)
	}
}

func TestExportRemovesOnlyThePartsOfAnEarlierGraph(t *testing.T) {
	_, address := clitest.StartNode(t)
	dir := t.TempDir()
	for name, size := range map[string]int{"graph.txt": 1 << 20, "graph_002.txt": 1 << 19, "graph_003.txt": 1, "graph_004.txt": 1, "graph_2024.txt": 1} {
		if err := os.WriteFile(filepath.Join(dir, name), bytes.Repeat([]byte("\n"), size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, note := clitest.Runner(t, address, "")(0, "", "export", dir)
	left, _ := filepath.Glob(dir + "/graph_*")
	if !slices.Equal(left, []string{dir + "/graph_004.txt", dir + "/graph_2024.txt"}) || strings.Count(note, "warning: kept") != 2 {
		t.Errorf("left %v; stderr: %s", left, note)
	}
}

func TestExportReplacesOnlyFilesWithCommandsOfTheirOwnKind(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	floe(0, withGroup, "apply", "-")

	for _, c := range []struct {
		file, text string
		refused    bool
	}{
		{file: "groups.txt", text: "// ours\r\ngroup add a b\r\n"},
		{file: "groups.txt", text: "group add a b\ncreate a", refused: true},
		{file: "groups.txt", text: "admins\n", refused: true},
		{file: "groups.txt", text: "the operators' groups\n", refused: true},
		{file: "graph.txt", text: "link a b; create a b"},
		{file: "graph.txt", text: "create a; policy set a --durable", refused: true},
		{file: "graph.txt", text: "create a; keep costs a", refused: true},
		{file: "access.txt", text: "access default allow"},
		{file: "access.txt", text: "access default allow; keep tokens --except a"},
		{file: "access.txt", text: "access default allow; keep costs a", refused: true},
		{file: "policies.txt", text: "newrt|start\nnewrt|end\n", refused: true},
		{file: "routes.txt", text: "newrt|start\nnewrt|end\n"},
		{file: "routes.txt", text: "link a b", refused: true},
	} {
		path := clitest.WriteTemp(t, c.file, c.text)
		dir := filepath.Dir(path)
		if !c.refused {
			floe(0, "", "export", dir)
			floe(0, "", "export", dir)
			continue
		}

		_, errs := floe(1, "", "export", dir)
		text, _ := os.ReadFile(path)
		files, _ := os.ReadDir(dir)
		if !strings.Contains(errs, path+" holds") || string(text) != c.text || len(files) != 1 {
			t.Errorf("%+v: the file has %q, the directory %v; stderr: %s", c, text, files, errs)
		}
	}
}

func TestInterruptedApplyHasAnUnknownOutcome(t *testing.T) {
	for flag, want := range map[string]int{"--prune": 3, "--diff": 1} {
		ctx, interrupt := context.WithCancel(t.Context())
		node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			interrupt()
			<-r.Context().Done()
		}))
		var out syncbuf.Buffer
		std := command.Process{In: strings.NewReader("create A"), Out: &out, Err: &out, Env: func(string) (string, bool) { return "", false }}
		if got := clitest.Run(ctx, []string{"apply", flag, "-", "--addr", node.Listener.Addr().String()}, std); got != want {
			t.Errorf("%s: exit %d, want %d: %s", flag, got, want, out.String())
		}
		node.Close()
	}
}

func TestUndoKeepsATopicWithAConnectedSubscriber(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir()) // for the undo of the undo
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	floe(0, "", "create", "old")
	_, note := floe(0, "create idle new", "apply", "--prune", "-")
	stream, err := http.Get("http://" + address + "/v1/events?topic=new")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	out := clitest.RunPrinted(t, note)
	if graph, _ := floe(0, "", "graph"); graph != "create new\ncreate old\n" || !strings.Contains(out, `"new" now has subscribers`) {
		t.Errorf("the graph is %q after: %s", graph, out)
	}
}
