package cluster

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// The error names the invalid line. "floe admin" continues after it, while "floe apply" changes nothing.
func TestScriptErrorNamesTheInvalidLine(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	const text = "create A B\nlink A B 1\nlink A nowhere 2\ncreate C\n"
	o := floetest.FloeInput(t, text, "admin", "--addr", n.HTTP())
	wantExit(t, o, 1, "line 3: ", "nowhere")
	if got := topicNames(t, n); !slices.Equal(got, []string{"A", "B", "C"}) {
		t.Errorf("topics %v after the script", got)
	}
	o = floetest.FloeInput(t, "create D\nfrobnicate\ncreate E\n", "admin", "--stop-on-error", "--addr", n.HTTP())
	wantExit(t, o, 1, "line 2: ", "frobnicate")
	o = floetest.FloeInput(t, "create X\nlink X 'unended\n", "admin", "--addr", n.HTTP())
	wantExit(t, o, 1, "line 2: ")
	n.Must("destroy", "X")

	file := filepath.Join(t.TempDir(), "graph.txt")
	for _, bad := range []string{"frobnicate", "link F G 2147483648", "link F", "link F G x", "create \xff", "link F nowhere 1"} {
		harness.WriteFile(t, file, "create F G\n\n// a comment\n"+bad+"\ncreate H\n")
		o = n.Floe("apply", file)
		wantExit(t, o, 1, "line 4")
		if got := topicNames(t, n); !slices.Equal(got, []string{"A", "B", "C", "D"}) {
			t.Fatalf("%q: topics %v after an apply that was refused", bad, got)
		}
	}
}

// Costs must be 32-bit integers. Names must be valid UTF-8 of at most 255 bytes.
func TestBadCostsAndNames(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A", "B")
	for _, cost := range []string{"2147483648", "-2147483649", "1x", "0x10", "1.5", "99999999999999999999", "1e3"} {
		if o := n.Floe("link", "A", "B", cost); o.Exit != 1 && o.Exit != 2 || !strings.Contains(o.Stderr, cost) {
			t.Errorf("link with cost %q: %v, want exit 1 or 2 and an error that names the cost", cost, o)
		}
	}
	if links := n.Must("links"); links != "" {
		t.Errorf("links %q after the refusals", links)
	}
	for _, cost := range []string{"2147483647", "-2147483648", "-0"} {
		n.Must("link", "A", "B", cost)
		n.Must("unlink", "A", "B")
	}
	long := strings.Repeat("é", 127) + "x" // 255 bytes
	for _, bad := range []string{long + "y", "\xff\xfe", "a\xc3"} {
		o := n.Floe("create", bad)
		if o.Exit != 1 || o.Stderr == "" || len(o.Stderr) > 1000 {
			t.Errorf("name of %d bytes: %v", len(bad), o)
		}
	}
	for _, good := range []string{long, "", " ", "a/b", "new\nline", "create", "--"} {
		n.Must("create", "--", good)
		n.Must("destroy", "--", good)
	}
	if got := topicNames(t, n); !slices.Equal(got, []string{"A", "B"}) {
		t.Errorf("topics = %q, want A and B", got)
	}
}
