package graph

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/script"
	"floe/transport/slice"
)

// sliceCommand matches the start of a command that sets the Slice definitions.
var sliceCommand = regexp.MustCompile(commandStart + `slice[ \t]+(load|none)\b`)

// sliceInput holds what the slice load commands of some scripts name. A relative path starts at the script's directory.
type sliceInput struct {
	root  string   // "" without --root
	paths []string // relative to root, if that is set
}

// sliceInputOf finds the slice load commands of scripts. It leaves their syntax errors to the node.
func sliceInputOf(scripts []api.File) (sliceInput, error) {
	var in sliceInput
	for _, f := range scripts {
		if !sliceCommand.MatchString(f.Content()) {
			continue
		}
		commands, _ := script.All(f.Content())
		for _, c := range commands {
			words := c.Texts()
			if len(words) < 2 || words[0] != "slice" || words[1] != "load" {
				continue
			}
			load, _ := script.ParseSliceLoad(words[2:])
			if err := in.add(filepath.Dir(f.Name), load); err != nil {
				return sliceInput{}, fmt.Errorf("%s: line %d: %w", f.Name, c.Line, err)
			}
		}
	}
	return in, nil
}

// add adds a command of a script in dir.
func (in *sliceInput) add(dir string, load script.SliceLoad) error {
	fromScript := func(path string) string {
		if filepath.IsAbs(path) {
			return filepath.Clean(path)
		}
		return filepath.Join(dir, path)
	}
	root := ""
	if load.Root != "" {
		root = fromScript(load.Root)
	}

	for _, path := range load.Paths {
		if len(in.paths) > 0 && root != in.root {
			return fmt.Errorf("%s has another --root than the Slice files before it; give all the same one, or none", path)
		}
		if root == "" {
			path = fromScript(path)
		}
		in.root = root
		in.paths = append(in.paths, path)
	}
	return nil
}

// collect reads the files. It returns nil if none is named.
func (in sliceInput) collect() (*fsm.Slice, error) {
	switch {
	case len(in.paths) == 0:
		return nil, nil
	case in.root != "":
		return slice.CollectBelow(in.root, in.paths)
	}
	return slice.Collect(in.paths, nil)
}

// warnIfNotLoaded names a Slice file among the input, unless the definitions, which may be nil, have one of its base name.
func warnIfNotLoaded(s *command.Session, stored *fsm.Slice, path string) {
	isNamesake := func(f fsm.SliceFile) bool { return filepath.Base(f.Name) == filepath.Base(path) }
	if stored == nil || !slices.ContainsFunc(stored.Files, isNamesake) {
		console.Fprintf(s.Err, "warning: skipped %s; to load it, name it in the command slice load of a script\n", path)
	}
}

// reaches reports whether the commands name path, or something below it.
func (in sliceInput) reaches(path string) bool {
	named := in.paths
	if in.root != "" {
		named = []string{in.root}
	}
	for _, other := range named {
		if below, err := filepath.Rel(path, other); err == nil && filepath.IsLocal(below) {
			return true
		}
	}
	return false
}

func isSliceFile(name string) bool { return strings.EqualFold(filepath.Ext(name), ".ice") }
