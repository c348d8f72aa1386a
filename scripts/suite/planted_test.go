package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestPlantedBugsAreListedAndHaveShortRuns(t *testing.T) {
	t.Chdir("../..")
	list := listPlanted()
	for _, b := range bugs {
		if !strings.Contains(list, b.name+" ") {
			t.Errorf("%s is not listed", b.name)
		}
		o, err := parseOptions(b.run)
		if err != nil {
			t.Fatalf("%s: %v", b.name, err)
		}
		if len(o.schedule()) == 0 {
			t.Errorf("%s: no fault in its run", b.name)
		}
	}
	if plantedTime > 30*time.Second {
		t.Errorf("a run takes %s", plantedTime)
	}
	if err := plantedRun([]string{"nothing"}); !errors.Is(err, errUsage) {
		t.Errorf("an unknown bug: %v", err)
	}
}

func TestPlantedPatchesApply(t *testing.T) {
	t.Chdir("../..")
	var patches []string
	for _, b := range bugs {
		patches = append(patches, "scripts/suite/planted/"+b.name+".patch")
	}
	if all, _ := filepath.Glob("scripts/suite/planted/*.patch"); len(all) != len(patches) {
		t.Errorf("patches %v, want %v", all, patches)
	}
	patched := map[string]string{}
	for _, patch := range patches {
		if err := applyPatch(patch, filepath.Join(t.TempDir(), "patched.go"), patched); err != nil {
			t.Fatalf("%s: %v", patch, err)
		}
	}
	if !testing.Short() {
		checkTypes(t, patched)
	}
}

// checkTypes checks each package with a patched file against the compiled packages that it imports. A build would also compile
// every package between those.
func checkTypes(t *testing.T, patched map[string]string) {
	out, err := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,Export,GoFiles", "./cmd/node").Output()
	if err != nil {
		t.Fatal(err)
	}
	exports := map[string]string{}
	fset := token.NewFileSet()
	config := types.Config{
		Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }),
		Error:    func(err error) { t.Errorf("the patched code does not compile: %v", err) },
	}

	checked := 0
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); { // each package follows its imports
		var p struct {
			ImportPath, Export string
			GoFiles            []string
		}
		if err := list.Decode(&p); err != nil {
			t.Fatal(err)
		}
		exports[p.ImportPath] = p.Export

		before := checked
		for i, name := range p.GoFiles {
			p.GoFiles[i] = filepath.Join(strings.TrimPrefix(p.ImportPath, "floe/"), name)
			if replacement, found := patched[p.GoFiles[i]]; found {
				p.GoFiles[i] = replacement
				checked++
			}
		}
		if checked > before {
			_, _ = config.Check(p.ImportPath, fset, parseFiles(t, fset, p.GoFiles), nil) // see config.Error
		}
	}
	if checked != len(patched) {
		t.Errorf("only %d of the %d patched files are part of floe", checked, len(patched))
	}
}

func parseFiles(t *testing.T, fset *token.FileSet, paths []string) (files []*ast.File) {
	for _, path := range paths {
		file, err := parser.ParseFile(fset, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

func TestHunkMustMatchOnce(t *testing.T) {
	for source, want := range map[string]string{
		"x\na\nb\ny\n":    "x\na\nc\ny\n",
		"x\na\nbb\n":      "",
		"x\nxa\nb\n":      "",
		"x\na\nb\na\nb\n": "",
	} {
		if got, err := applyHunk(source, " a\n-b\n+c\n"); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v", source, got, err)
		}
	}
}
