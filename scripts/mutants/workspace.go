package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

//go:embed switch.go.txt
var switchSource string

// workspace is a temporary directory with a copy of the module. The mutated files are an overlay of that copy, so a
// test that reads the source sees the original.
type workspace struct {
	origin, dir, tree string
	replaced          map[string]string
}

func newWorkspace(ctx context.Context, origin string) (*workspace, error) {
	dir, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return nil, err
	}
	w := &workspace{origin: origin, dir: dir, tree: filepath.Join(dir, "tree"), replaced: map[string]string{}}
	const copyTree = `mkdir "$0" && git ls-files -z -co --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$0"`
	if _, err := output(ctx, origin, "bash", "-o", "pipefail", "-c", copyTree, w.tree); err != nil {
		w.remove()
		return nil, err
	}
	return w, nil
}

func (w *workspace) remove() { _ = os.RemoveAll(w.dir) }

func (w *workspace) overlay() string { return filepath.Join(w.dir, "overlay.json") }

// instrument writes the overlay, and returns its mutants in the order of the source.
func (w *workspace) instrument(ctx context.Context, o options) ([]*mutant, error) {
	changed, err := changesSince(ctx, w.origin, o.since)
	if err != nil {
		return nil, err
	}
	if len(o.packages) == 0 {
		o.packages = []string{"./..."}
	}
	dirs, err := w.list(ctx, o.packages)
	if err != nil {
		return nil, err
	}
	if dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !changed.hasDir(dir) }); len(dirs) == 0 {
		return nil, nil
	}
	loaded, err := packages.Load(&packages.Config{Context: ctx, Dir: w.tree, Mode: packages.LoadSyntax}, relative(dirs)...)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(loaded, func(a, b *packages.Package) int { return strings.Compare(a.ID, b.ID) })
	wanted := func(file string, line int) bool {
		return changed.has(file, line) && o.match.MatchString(fmt.Sprint(file, ":", line))
	}
	var all []*mutant
	for _, p := range loaded {
		if all, err = w.appendMutants(all, p, wanted); err != nil {
			return nil, err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": w.replaced})
	return all, errors.Join(err, os.WriteFile(w.overlay(), overlay, 0o600))
}

func (w *workspace) appendMutants(all []*mutant, p *packages.Package, wanted func(string, int) bool) ([]*mutant, error) {
	if len(p.Errors) > 0 {
		return nil, p.Errors[0]
	}
	before := len(all)
	for _, syntax := range p.Syntax {
		file := p.Fset.File(syntax.Pos())
		source, err := os.ReadFile(file.Name())
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(file.Name(), w.tree+"/")
		m := mutator{file: file, source: source, types: p.TypesInfo, add: func(line int, change string) int {
			if !wanted(name, line) {
				return 0
			}
			all = append(all, &mutant{id: len(all) + 1, file: name, line: line, change: change})
			return len(all)
		}}
		if err := w.replace(file.Name(), m.rewrite(syntax)); err != nil {
			return nil, err
		}
	}
	if len(all) == before {
		return all, nil
	}
	source := fmt.Appendf(nil, "package %s\n%s\nconst mutantCount = %d\n", p.Name, switchSource, len(all))
	return all, w.replace(filepath.Join(p.Dir, "mutant_switch.go"), source)
}

func (w *workspace) replace(path string, source []byte) error {
	name := filepath.Join(w.dir, fmt.Sprint(len(w.replaced), "-", filepath.Base(path)))
	w.replaced[path] = name
	return os.WriteFile(name, source, 0o600)
}

// list returns the directories of the packages that match the patterns, from the top of the module.
func (w *workspace) list(ctx context.Context, patterns []string) ([]string, error) {
	if len(patterns) == 0 {
		return nil, nil
	}
	text, err := output(ctx, w.tree, "go", append([]string{"list", "-find", "-f", "{{.Dir}}"}, relative(patterns)...)...)
	if err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), w.tree+"/", ""))
	}
	dirs := map[string]bool{}
	for line := range strings.Lines(text) {
		dir, err := filepath.Rel(w.tree, strings.TrimSuffix(line, "\n"))
		if err != nil {
			return nil, err
		}
		dirs[dir] = true
	}
	if len(dirs) == 0 {
		return nil, fmt.Errorf("no package matches %s", strings.Join(patterns, " "))
	}
	return slices.Sorted(maps.Keys(dirs)), nil
}

// relative turns topics and floe/topics into ./topics.
func relative(patterns []string) []string {
	var out []string
	for _, p := range patterns {
		out = append(out, "./"+filepath.Clean(strings.TrimPrefix(p, "floe/")))
	}
	return out
}

// output runs a program in dir. If the program fails, the error is its standard error, if there is any.
func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if said := strings.TrimSpace(stderr.String()); err != nil && said != "" {
		return "", fmt.Errorf("%s: %s", program, said)
	} else if err != nil {
		return "", fmt.Errorf("%s: %w", program, errors.Join(ctx.Err(), err))
	}
	return string(out), nil
}
