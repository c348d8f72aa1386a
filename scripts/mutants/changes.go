package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// changes holds the changed lines of each file. The nil value contains every line.
type changes map[string][]lineRange

type lineRange struct{ first, count int }

// changesSince compares the Go source in the work tree with a commit. It returns nil if commit is empty.
func changesSince(ctx context.Context, root, commit string) (changes, error) {
	if commit == "" {
		return nil, nil
	}
	source := []string{"--", "*.go", ":!*_test.go"}
	diff, err := output(ctx, root, "git", append([]string{"diff-index", "-M", "-U0", "--end-of-options", commit}, source...)...)
	if err != nil {
		return nil, err
	}
	c, file := changes{}, ""
	for line := range strings.Lines(diff) {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = strings.TrimPrefix(strings.TrimSpace(name), "b/")
		} else if strings.HasPrefix(line, "@@ ") {
			r := lineRange{count: 1}
			_, _ = fmt.Sscanf(strings.Fields(line)[2], "+%d,%d", &r.first, &r.count) // git omits a count of 1
			c[file] = append(c[file], r)
		}
	}
	untracked, err := output(ctx, root, "git", append([]string{"ls-files", "-o", "--exclude-standard"}, source...)...)
	for name := range strings.Lines(untracked) {
		c[strings.TrimSpace(name)] = []lineRange{{0, math.MaxInt}}
	}
	return c, err
}

func (c changes) has(file string, line int) bool {
	return c == nil || slices.ContainsFunc(c[file], func(r lineRange) bool { return r.first <= line && line < r.first+r.count })
}

func (c changes) hasDir(dir string) bool {
	for file := range c {
		if filepath.Dir(file) == dir {
			return true
		}
	}
	return c == nil
}

// releases has a line with the name and the commit of each release, oldest first.
const releases = "scripts/e2e/cluster/testdata/releases/releases.txt"

// lastRelease returns the commit of the last release.
func lastRelease(root string) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, releases))
	list := strings.TrimSpace(string(text))
	return list[strings.LastIndexByte(list, ' ')+1:], err
}
