package graph

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
	"floe/transport/http/api"
)

func TestOnlySkippedFilesWithCommandsPreventPruning(t *testing.T) {
	for _, c := range []struct {
		name, text string
		refused    bool
	}{
		{"teams/eu/shop.txt", "create orders", true},
		{"shop", "\ufeffcreate orders", true},
		{"shop.floe", "// the shop's\n/* all */ policy set orders --durable", true},
		{"keep.floe", "keep tokens", true},
		{"meids", "meid_map | start\nmme_ar|h:1|m\nmeid_map | end\n", true},
		{"long", "create ab\n" + strings.Repeat("create a\n", searchedBytes/8), true},
		{"teams/typo.txt", "# billing\n\n/* all\n*/ create orders\nlnik orders A", true},
		{"misspelt.floe", "create x\ncraete orders; create y", true},
		{"continued.floe", "create x \\\n  orders\nlnik x A", true},
		{"v1.2~rc1/shop.txt", "create orders", true},
		{"commas.floe", "create orders, x\nlnik x A", true},
		{"eu~west/shop~2.txt", "create orders", true},
		{"graph.txt.~1~", "create orders", false},
		{"conflict.floe", "<<<<<<< HEAD\nlink 'two words' A", true},
		{"policies.floe", "polcy none\npolicy set x --durable", true},
		{"teams/notes.txt", "To change the graph,\ncreate a pull request", false},
		{"graph.txt~HEAD", "create orders", false},
		{".shop.txt", "create orders", false},
		{"graph.txt~", "create orders", false},
		{"#graph.txt#", "create orders", false},
		{"graph.txt.orig", "create orders", false},
		{"teams/shop.bak", "create orders", false},
		{"CONTRIBUTING", "To change the graph,\ncreate a pull request", false},
		{"README", "create orders", false},
		{"notes/guide.md", "create orders", false},
		{".git/COMMIT_EDITMSG", "create orders", false},
		{"Makefile", "all:\n\tfloe create orders", false},
		{"logo.png", "\x89PNG\x00\xff", false},
	} {
		dir := clitest.WriteTree(t, map[string]string{"graph.txt": "create A", c.name: c.text})
		for link, target := range map[string]string{"loop": ".", ".#graph.txt": "nothing"} {
			if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
				t.Fatal(err)
			}
		}
		err := checkNothingSkipped([]string{dir}, []api.File{{Name: dir + "/graph.txt"}}, func() ([]api.Change, error) {
			return []api.Change{{Op: "create", From: "a"}, {Op: "destroy", From: "orders"}, {Op: "unlink", From: "two words"}}, nil
		})
		if (err != nil) != c.refused {
			t.Errorf("%s: got %v, want refused = %t", c.name, err, c.refused)
		}
	}
}

func TestApplyNeverActsOnPartOfItsInput(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	config := clitest.WriteTree(t, map[string]string{"graph.txt": "create A B", "teams/shop.txt": "create orders"})
	settings := func(text string) string {
		return "--config=" + clitest.WriteTree(t, map[string]string{"f": text}) + "/f"
	}
	wantTopics := func(want string) {
		t.Helper()
		if got, _ := floe(0, "", "topics"); strings.Join(strings.Fields(got), " ") != want {
			t.Fatalf("topics = %q, want %s", got, want)
		}
	}
	floe(0, "", "apply", config)
	floe(0, "", "apply", "--prune", config, config+"/teams")
	floe(1, "", "apply", "--prune", config)
	for text, code := range map[string]int{"craete x\ncreate orders": 1, "Then\ncreate a pull request": 0} {
		dir := clitest.WriteTree(t, map[string]string{"graph.txt": "create A B", "teams/shop.txt": text})
		floe(code, "", "apply", "--prune", dir)
		floe(0, "create orders", "apply", "-")
	}
	floe(1, "", "apply", "--prune", config, settings("allow-skipped = true"))
	for text, code := range map[string]int{
		"prune = true\nonly = 'links'":                0,
		"prune = true\nmatch = 'A'":                   0,
		"prune = true\nmatch = []":                    2,
		"prune = true\nif-plan = 'other'":             1,
		"prune = true\ndiff = true\nexit-code = true": 1,
		"match = 'B'\nexit-code = true":               0,
	} {
		floe(code, "create A", "apply", "-", settings(text))
	}
	env := map[string]string{"FLOE_PRUNE": "true", "FLOE_ONLY": "links", "FLOE_ADDR": address, "FLOE_TIMEOUT": "1m"}
	if code, _, errs := clitest.RunContext(t.Context(), env, "apply", config+"/graph.txt"); code != 0 {
		t.Fatal(errs)
	}
	floe(2, "destroy A", "admin", settings("check = true"))
	floe(2, "", "policy", "set", "A", "--durable", settings("keep = '48h'"))
	floe(1, "create alarms // fire\naccess default deny", "apply", "-")
	wantTopics("A B orders")

	floe(0, "create A", "apply", "-", "--prune", settings("match = ['B', 'C']"))
	wantTopics("A orders")
	floe(0, "", "apply", "--prune", "--allow-skipped", config)
	wantTopics("A B")
}
