package cluster

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// archiveFiles returns the files of a tar.gz archive. Profiles are compressed themselves, and are unpacked too.
func archiveFiles(t *testing.T, archive string) map[string]string {
	t.Helper()
	unzip := func(r io.Reader) io.Reader {
		z, err := gzip.NewReader(r)
		if err != nil {
			t.Fatal(err)
		}
		return z
	}
	files := map[string]string{}
	for r := tar.NewReader(unzip(strings.NewReader(archive))); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		} else if err != nil {
			t.Fatal(err)
		}
		content := io.Reader(r)
		if strings.HasSuffix(h.Name, ".pprof") {
			content = unzip(r)
		}
		b, err := io.ReadAll(content)
		if err != nil {
			t.Fatal(err)
		}
		files[strings.TrimPrefix(h.Name, "floe-debug/")] = string(b)
	}
}

func TestDebugCollectsAllNodesWithoutSecrets(t *testing.T) {
	t.Parallel()
	c := harness.StartThreeNodes(t)
	n1, down := c.Nodes[0], c.Nodes[2]
	admin := strings.TrimSpace(n1.Must("token", "add", "admin", "--role", "cluster"))
	adminFile := harness.TempFile(t, admin)
	operator := harness.TempFile(t, n1.Must("token", "add", "operator", "--role", "operate", "--token-file", adminFile))
	down.Kill()

	if o := n1.Floe("debug", "--token-file", operator, "-"); o.Exit != 1 || o.Stdout != "" || !strings.Contains(o.Stderr, "cluster") {
		t.Errorf("with the role operate: %v", o)
	}
	if code, _ := floetest.Get(n1.HTTP(), "/debug/pprof/heap"); code != 401 {
		t.Errorf("a profile without a token: status %d, want 401", code)
	}
	files := archiveFiles(t, n1.Must("debug", "--token-file", adminFile, "--seconds", "1", "-"))
	for _, n := range c.Nodes[:2] {
		for name, want := range map[string]string{
			"status.json": `"node":"` + n.ID + `"`, "metrics.txt": "floe_", "goroutines.txt": "raft", "cpu.pprof": "cpu",
			"heap.pprof": "inuse_space", "flags.json": `{"name":"bind","value":"` + n.IP + `"}`,
		} {
			if name = "node-" + n.ID + "/" + name; !strings.Contains(files[name], want) {
				t.Errorf("%s lacks %s: %.200q", name, want, files[name])
			}
		}
	}
	if got := files["errors.txt"]; !strings.HasPrefix(got, "node-"+down.ID+" is missing") || strings.Count(got, "\n") != 1 {
		t.Errorf("errors.txt = %q, want one line for %s", got, down.ID)
	}
	for name, content := range files {
		if strings.Contains(content, admin) {
			t.Errorf("%s holds the token", name)
		}
	}
}
