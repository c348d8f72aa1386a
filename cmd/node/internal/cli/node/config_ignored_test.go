package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestStartAndCheckNameEachKeyWithoutEffect(t *testing.T) {
	file := clitest.WriteTemp(t, "floe.toml", "name = 'n1'\nlog-level = 'info'\ndir = 'state'\ntimeout = '9s'\n")
	want := "warning: key name in " + file + ":1 has no effect on a node; did you mean id?\n" +
		"warning: key dir in " + file + ":3 has no effect on a node; did you mean data?\n" +
		"warning: key timeout in " + file + ":4 has no effect on a node\n"
	if code, out, errs := clitest.RunCancelled(t, nil, "config", "check", file); code != 0 || !strings.HasPrefix(out, want) {
		t.Errorf("config check: exit %d: %s%s\nwant %s", code, out, errs, want)
	}
	r, _ := clitest.StartNode(t, "--config", file)
	clitest.WaitFor(t, func() bool { return strings.Contains(r.Out.String(), want) })
}

func TestConfigCheckTestsPathsAndCreatesNothing(t *testing.T) {
	dir, file := t.TempDir(), clitest.WriteTemp(t, "file", "newrt|start\nmse|x\n")
	missing, dangling := filepath.Join(dir, "a", "b"), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(missing, dangling); err != nil {
		t.Fatal(err)
	}
	routes := clitest.WriteTemp(t, "routes", "newrt|start\nmse|1000|-1|a:1\nnewrt|end|1\n")
	for _, test := range []struct {
		key, path string
		code      int
		want      string
	}{
		{"data", dir, 0, ""},
		{"data", missing, 0, ""},
		{"data", file, 1, "is a file"},
		{"data", file + "/below", 1, "not a directory"},
		{"data", filepath.Dir(file), 1, "no floe data"},
		{"data", dangling, 1, "no such file"},
		{"data", "/proc/floe", 1, "/proc"},
		{"data", "/sys/floe", 1, "/sys"},
		{"routes-file", routes, 0, ""},
		{"routes-file", missing, 0, "would not load: no such file"},
		{"routes-file", file, 0, "would not load"},
		{"seed-routes", routes, 0, ""},
		{"seed-routes", missing, 0, "would not load: no such file"},
	} {
		code, out, errs := clitest.RunCancelled(t, nil, "config", "check", clitest.WriteTemp(t, "floe.toml", test.key+" = '"+test.path+"'"))
		if code != test.code || !strings.Contains(out, test.want) || test.want == "" && strings.Count(out, "\n") != 1 {
			t.Errorf("%s = %s: exit %d: %s%s; want %d and %q", test.key, test.path, code, out, errs, test.code, test.want)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		t.Errorf("the check created %v", entries)
	}
}
