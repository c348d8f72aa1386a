package graph

import (
	"os"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestExportWritesThroughASymbolicLink(t *testing.T) {
	dir := clitest.WriteTree(t, map[string]string{"shared": "old"})
	for _, target := range []string{"shared", "missing"} {
		link := dir + "/" + target + ".txt"
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
		err := writeExported(link, "new")
		text, _ := os.ReadFile(dir + "/" + target)
		if to, _ := os.Readlink(link); to != target || err != nil || string(text) != "new" {
			t.Errorf("%s: error %v, the link leads to %q, which holds %q", target, err, to, text)
		}
	}
}
