package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	patchTarget = regexp.MustCompile(`(?m)^\+\+\+ b/(\S+)`)
	hunkHeader  = regexp.MustCompile(`(?m)^@@.*\n`)
)

// writeOverlay writes patched copies of source files to dir and returns the argument for go build -overlay. Each patch
// is a unified diff of one file. The working directory must be the module's root.
func writeOverlay(dir string, patches ...string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for _, patch := range patches {
		if err := applyPatch(patch, filepath.Join(dir, filepath.Base(patch)+".out"), replace); err != nil {
			return "", fmt.Errorf("%s: %w", patch, err)
		}
	}
	file := filepath.Join(dir, "overlay.json")
	data, _ := json.Marshal(map[string]any{"Replace": replace}) // cannot fail
	return file, os.WriteFile(file, data, 0o644)
}

// applyPatch writes the patched source to out and records that in replace.
func applyPatch(patch, out string, replace map[string]string) error {
	diff, err := os.ReadFile(patch)
	if err != nil {
		return err
	}
	targets, hunks := patchTarget.FindAllStringSubmatch(string(diff), -1), hunkHeader.Split(string(diff), -1)[1:]
	if len(targets) != 1 || len(hunks) == 0 {
		return fmt.Errorf("want hunks for one file, got %d hunks for %d files", len(hunks), len(targets))
	}
	target := targets[0][1]
	data, err := os.ReadFile(cmp.Or(replace[target], target))
	if err != nil {
		return err
	}
	source := string(data)
	for _, hunk := range hunks {
		if source, err = applyHunk(source, hunk); err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	replace[target] = out
	return os.WriteFile(out, []byte(source), 0o644)
}

// applyHunk ignores line numbers, so that code may move. Unlike patch(1), it rejects an ambiguous hunk instead of
// planting the bug at the nearest match.
func applyHunk(source, hunk string) (string, error) {
	before, after := "\n", "\n"
	for line := range strings.Lines(hunk) {
		if line[0] != '+' {
			before += line[1:]
		}
		if line[0] != '-' {
			after += line[1:]
		}
	}
	if i := strings.Index(source, before); i < 0 || i != strings.LastIndex(source, before) {
		return "", fmt.Errorf("these lines must occur exactly once:%s", before)
	}
	return strings.Replace(source, before, after, 1), nil
}
