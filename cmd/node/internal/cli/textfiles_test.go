package cli

import (
	"strings"
	"testing"
)

func TestFilesAsEditorsSaveThem(t *testing.T) {
	_, address := start(t)
	must := func(args ...string) (stdout, stderr string) {
		t.Helper()
		code, out, errs := runLive(address, args...)
		if code != 0 {
			t.Fatalf("%q: exit %d: %s", args, code, errs)
		}
		return out, errs
	}
	checkLinks := func() {
		t.Helper()
		settings := savedAs(t, "floe.toml", "\ufeff# S\xfcd\x1a\rjson = true\r")
		if out, _ := must("links", "--config", settings); !strings.Contains(out, `"cost": 2`) {
			t.Fatalf("links: %s", out)
		}
	}
	var warning string
	for _, end := range []string{"\n", "\r\n", "\r"} {
		for _, command := range []string{"admin", "apply"} {
			must(command, savedAs(t, "graph", strings.ReplaceAll("\ufeffcreate A B\n// S\xfcd\nlink A B 2\n", "\n", end)))
			checkLinks()
			_, warning = must("apply", "--prune", savedAs(t, "empty", ""))
		}
	}
	_, undo, found := strings.Cut(warning, "to undo: floe ")
	if !found {
		t.Fatalf("pruning by an empty file says %q", warning)
	}
	must(append(strings.Fields(undo), "--yes")...)
	checkLinks()
}
