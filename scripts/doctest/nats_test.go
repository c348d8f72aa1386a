package doctest_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/peers"
)

// Each example program in nats.md must print the block that follows it. The page's first block starts the node.
func TestNATSExamplesPrintDocumentedOutput(t *testing.T) {
	t.Parallel()
	node := peers.Node(t)
	blocks := fenced.FindAllStringSubmatch(readPage(t, "nats.md"), -1)
	r := newPageShell(t, "docs/use/nats.md")
	r.runLines(blocks[0][2])
	ran := 0
	for i, block := range blocks {
		var cmd *exec.Cmd
		switch block[1] {
		case "go":
			r.write("main.go", block[2])
			cmd = exec.CommandContext(t.Context(), "go", "run", filepath.Join(r.dir, "main.go"))
		case "js":
			cmd = exec.CommandContext(t.Context(), node, "--input-type=module", "--eval", r.localize(block[2]))
			cmd.Dir = filepath.Join(root, "scripts", "peers", "js")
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
	if ran != 2 {
		t.Errorf("%d examples ran, want 2", ran)
	}
}
