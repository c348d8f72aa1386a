package graph

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/server"
	"floe/fsm"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

// sliceExport writes the Slice files of an export. A directory of that name often holds a project's sources, so it replaces or
// removes only the files of an earlier export.
type sliceExport struct {
	root    string
	files   map[string]string // the texts, by name
	earlier *fsm.Slice        // what the earlier export has, or nil
}

// newSliceExport prepares the export of the Slice files among all to dir. It fails if that would replace a user's own file.
func newSliceExport(s *command.Session, dir string, all []api.File) (sliceExport, error) {
	e := sliceExport{root: filepath.Join(dir, script.SliceDir), files: map[string]string{}}
	if !slices.ContainsFunc(all, func(f api.File) bool { return f.Name == "slice.txt" }) { // as with a grant
		return e, nil
	}
	if err := e.findEarlier(s, filepath.Join(dir, "slice.txt")); err != nil {
		return e, err
	}

	var names fsm.SliceNames
	for _, f := range all {
		name, isSlice := strings.CutPrefix(f.Name, script.SliceDir+"/")
		if !isSlice {
			continue
		}
		if err := names.Add(name); err != nil { // it must not lead out of the directory
			return e, err
		}
		e.files[name] = f.Content()

		path := filepath.Join(e.root, name)
		old, err := s.ReadFile(path, server.RoutesLimit)
		if err == nil && old != f.Content() && e.earlier.File(name) == nil {
			return e, errOwnFile(path, "belongs to no earlier export, and differs from the cluster's")
		}
	}
	return e, nil
}

func errOwnFile(path, reason string) error {
	return fmt.Errorf("%s %s; nothing was written. Rename that file, or export to another directory", path, reason)
}

// findEarlier reads the definitions that the script of an earlier export names.
func (e *sliceExport) findEarlier(s *command.Session, path string) error {
	text, err := s.ReadFile(path, server.RoutesLimit)
	if err != nil {
		return nil // there is none, or checkReplaceable reports it
	}
	in, err := sliceInputOf([]api.File{api.NewFile(path, text)})
	if err != nil || len(in.paths) > 0 && in.root != e.root {
		return errOwnFile(path, "loads Slice files that no export has written")
	}

	e.earlier, _ = in.collect() // if an edit has broken them, they count as the user's own
	return nil
}

func (e sliceExport) write() error {
	// Removals come first, because a file system may take a name that differs only in case for the same file.
	for _, f := range cmp.Or(e.earlier, &fsm.Slice{}).Files {
		if _, stays := e.files[f.Name]; stays {
			continue
		}
		if err := os.Remove(filepath.Join(e.root, f.Name)); err != nil {
			return err
		}
		e.removeEmptyDirs(filepath.Dir(f.Name))
	}

	for name, text := range e.files {
		path := filepath.Join(e.root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			return err
		}
		if err := writeExported(path, text); err != nil {
			return err
		}
	}
	return nil
}

// removeEmptyDirs removes a directory below the root and its parents, up to the root, as far as they are empty.
func (e sliceExport) removeEmptyDirs(dir string) {
	err := syscall.Rmdir(filepath.Join(e.root, dir)) // os.Remove would also take a symbolic link
	if err == nil && dir != "." {
		e.removeEmptyDirs(filepath.Dir(dir))
	}
}
