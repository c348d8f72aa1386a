package doctest_test

import (
	"regexp"
	"strings"
	"testing"

	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// idAndTime matches what differs between runs, and the indentation of a step.
var idAndTime = regexp.MustCompile(`floe\.id(=|":")[\w-]{33}|\d{4}-\d\d-\d\dT[\d:.]+Z|(?m)^ +`)

// Package e2e/web runs the page's dashboard, because it has the browser.
func TestLatestPageGivesTheOutputThatItShows(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	python := peers.PythonWithIce(t)
	r := newPageShell(t, "docs/use/latest.md")

	var command, printed string
	compared := 0
	run := func(line string) {
		out, err := r.try(line)
		if err != nil {
			t.Fatalf("%s: %v\n%s\n%s", line, err, out, r.logs())
		}
		command = line
		printed += out
	}
	for _, block := range fenced.FindAllStringSubmatch(readPage(t, "latest.md"), -1) {
		switch language, code := block[1], block[2]; {
		case language == "slice":
			r.write("Robot.ice", code)
		case language == "sh" && strings.TrimSpace(code) == "floe dev":
			r.runLines(code)
		case language == "sh":
			printed = ""
			for line := range strings.Lines(code) {
				run(strings.TrimSpace(line))
			}
		case language == "python":
			printed = ""
			r.write("main.py", code)
			run(python + " main.py")
		case language == "text" && command != "":
			compared++
			if idAndTime.ReplaceAllString(printed, "") != idAndTime.ReplaceAllString(code, "") {
				t.Errorf("%s printed:\n%s\nthe page shows:\n%s", command, printed, code)
			}
		}
	}
	if compared < 6 {
		t.Errorf("compared %d outputs, want those of all steps", compared)
	}
}
