package doctest_test

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// closesPipe matches a pipeline whose reader may exit before its input ends. The writer then gets SIGPIPE, depending on
// timing, and under pipefail the pipeline fails.
var closesPipe = regexp.MustCompile(`[^|]\| *(head\b|grep( +-\S+)* +(-[a-zA-Z]*[qml]|--quiet)|awk [^|]*\bexit\b|sed [^|]*[0-9;/]q\b)`)

const closesPipeAdvice = "the reader may close the pipe early, which fails at random under pipefail; use grep without -q, or sed -n 1p"

func TestScriptsReadPipesToTheEnd(t *testing.T) {
	for line, want := range map[string]bool{
		"floe status | grep -q leader":       true,
		"floe status | grep -E -m1 leader":   true,
		"floe history | head -n 1":           true,
		"floe history | sed 1q":              true,
		"floe members | awk '{print; exit}'": true,
		"floe history | sed -n 1p":           false,
		"floe status || grep -q leader log":  false,
	} {
		if got := closesPipe.MatchString(line); got != want {
			t.Errorf("%s: closes its pipe: %t, want %t", line, got, want)
		}
	}
	err := filepath.WalkDir(filepath.Join(root, "scripts"), func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == "node_modules" || d.Name() == "out" || d.Name() == "testdata":
			return filepath.SkipDir
		case d.IsDir() || filepath.Ext(path) != "" && filepath.Ext(path) != ".sh":
			return nil
		}
		for line := range strings.Lines(read(t, path)) {
			if closesPipe.MatchString(line) {
				t.Errorf("%s: %s: %s", path, strings.TrimSpace(line), closesPipeAdvice)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
