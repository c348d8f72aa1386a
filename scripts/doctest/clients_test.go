package doctest_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// Each program in writing-clients.md must print the block that follows it. The Go program is built in a module of its
// own, with the page's commands.
func TestClientExamplesPrintDocumentedOutput(t *testing.T) {
	t.Parallel()
	python := peers.PythonWithIce(t)
	blocks := fenced.FindAllStringSubmatch(readPage(t, "writing-clients.md"), -1)
	source, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	r := newPageShell(t, "docs/use/writing-clients.md")
	r.runLines(blocks[0][2])
	ran := 0
	for i, block := range blocks {
		var cmd *exec.Cmd
		switch block[1] {
		case "slice":
			r.write("Events.ice", block[2])
			continue
		case "go":
			r.write("main.go", block[2])
			i++ // the commands stand between the program and its output
			commands := strings.ReplaceAll(blocks[i][2], "/path/to/floe", "'"+source+"'")
			cmd = r.bash("set -e; export GOPROXY=off GOSUMDB=off\n" + commands)
		case "python":
			r.write("main.py", block[2])
			cmd = r.bash(python + " main.py")
		default:
			continue
		}
		var stderr strings.Builder
		cmd.Stderr = &stderr
		if out, err := cmd.Output(); err != nil || string(out) != blocks[i+1][2] {
			t.Errorf("the %s example printed %q, want %q: %v\n%s", block[1], out, blocks[i+1][2], err, &stderr)
		}
		ran++
	}
	if ran != 3 {
		t.Errorf("%d examples ran, want 3", ran)
	}
}

// The C++ program is built in a copy of its folder, with the page's commands.
func TestCPPExamplePrintsDocumentedOutput(t *testing.T) {
	needs.Time(t)
	needs.Tool(t, "slice2cpp")
	t.Parallel()
	page := readPage(t, "writing-clients.md")
	blocks := fenced.FindAllStringSubmatch(splitSections("", page)["#ice-for-c"], -1)
	r := newPageShell(t, "docs/use/writing-clients.md")
	r.runLines(fenced.FindStringSubmatch(page)[2])
	for _, name := range []string{"Events.ice", "main.cpp"} {
		r.write(name, read(t, docs+"/examples/ice-cpp/"+name))
	}

	out, err := r.bash("set -e\n" + blocks[0][2]).CombinedOutput()
	if err != nil || string(out) != blocks[1][2] {
		t.Errorf("printed %q, want %q: %v", out, blocks[1][2], err)
	}
}
