package doctest_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/peers"
)

// Each program in json.md must convert the report of an ordinary Ice program for that program's subscriber.
func TestJSONExamplesServeIcePrograms(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const report = "Zürich 4611686018427387905 68.0 50.5 "
	for language, want := range map[string]string{"js": report + "{'unit': '7'}", "python": report + "{'unit': '7'}", "go": report + "{}"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			python := peers.PythonWithIce(t)
			r := newPageShell(t, "docs/use/json.md")
			r.write("Weather.ice", blockIn(t, "json.md", "slice"))
			r.runLines(blockIn(t, "json.md", "sh"))

			var log syncbuf.Buffer
			service := exampleCommand(r, language, blockIn(t, "json.md", language))
			service.Stderr = &log
			if err := service.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = service.Wait() }) // the test's context has killed it

			r.write("station.py", read(t, "testdata/station.py"))
			out, err := r.bash("PYTHONUTF8=1 " + python + " station.py " + r.localize("127.0.0.1")).CombinedOutput()
			if got := strings.TrimSpace(string(out)); err != nil || got != want {
				t.Errorf("the Ice program printed %q, want %q: %v\n%s", got, want, err, log.String())
			}
		})
	}
}

// exampleCommand returns the command that runs a program of a page.
func exampleCommand(r *pageShell, language, program string) *exec.Cmd {
	t := r.t
	switch language {
	case "js":
		cmd := exec.CommandContext(t.Context(), peers.Node(t), "--input-type=module", "--eval", r.localize(program))
		cmd.Dir = filepath.Join(root, "scripts", "peers", "js")
		return cmd
	case "python":
		return exec.CommandContext(t.Context(), peers.PythonWithIce(t), "-c", r.localize(program))
	}

	r.write("main.go", program)
	binary := filepath.Join(r.dir, "example")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, filepath.Join(r.dir, "main.go")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return exec.CommandContext(t.Context(), binary)
}
