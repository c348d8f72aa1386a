package slice

import (
	"path/filepath"
	"slices"
	"strings"
)

// systemDirs are where Ice's packages install their Slice files.
var systemDirs = []string{"/usr/share/ice/slice", "/usr/share/slice", "/usr/local/share/ice/slice", "/opt/homebrew/share/ice/slice"}

// search finds the file that an #include names.
//
// A load has several trees and no include path for each. Another tree's copy beside the right one looks just like the right
// one beside a stale copy, so no order of search suits both. If copies differ and each tree may mean its own, the user has to choose.
type search struct {
	named   []string // the directories that a user has named
	tops    []string // those, and the directories of the named files
	files   []string // to load
	subdirs []string // all that contain a file to load

	known map[[2]string][]candidate // by included name and including directory
}

// candidate is a file that an #include may mean.
type candidate struct {
	path     string
	dir      string // to which the included name is relative
	distance int    // how far one must go up from the including file to reach it
}

// add adds the files of one argument. dir is that argument, or else the directory of the file.
func (s *search) add(dir string, files []string, isNamed bool) {
	if isNamed {
		s.named = append(s.named, dir)
	}
	if !slices.Contains(s.tops, dir) {
		s.tops = append(s.tops, dir)
	}

	s.files = append(s.files, files...)
	for _, file := range files {
		s.subdirs = append(s.subdirs, filepath.Dir(file))
	}
	s.subdirs = slices.Compact(s.subdirs)
}

// find returns the path of the file that an #include in the directory dir names, or "".
func (s *search) find(name, dir string) (path string, isBeside bool, err error) {
	found := s.candidates(name, dir)
	if len(found) == 0 {
		return "", false, nil
	}
	if !s.areAlike(found, map[string]bool{}) {
		return "", false, s.ambiguousInclude(name, dir, found)
	}
	return found[0].path, found[0].dir == dir, nil
}

// candidates returns the files that an #include in the directory dir may mean, the nearest first.
func (s *search) candidates(name, dir string) []candidate {
	key := [2]string{name, dir}
	if _, ok := s.known[key]; !ok {
		s.known[key] = s.gather(name, dir)
	}
	return s.known[key]
}

func (s *search) gather(name, dir string) []candidate {
	if filepath.IsAbs(name) {
		return firstIn([]string{""}, name)
	}
	inside, outside := s.parents(dir)
	if own := firstIn(slices.Concat([]string{dir}, inside), name); own != nil {
		return own
	}

	var found []candidate
	seen := map[string]bool{}
	for _, base := range slices.Concat(s.tops, s.subdirs, s.basesOf(name), outside) {
		path := filepath.Join(base, name)
		if !isFile(path) {
			continue
		}
		if relative := pathBetween(dir, path); !seen[relative] {
			seen[relative] = true
			found = append(found, candidate{path, base, levelsUp(relative)})
		}
	}
	if found == nil {
		return firstIn(systemDirs, name)
	}

	slices.SortStableFunc(found, func(a, b candidate) int { return a.distance - b.distance })
	return s.narrow(found, dir)
}

// firstIn returns the file of a name in the first directory that has one, or nil.
func firstIn(dirs []string, name string) []candidate {
	for _, dir := range dirs {
		if path := filepath.Join(dir, name); isFile(path) {
			return []candidate{{path: path, dir: dir}}
		}
	}
	return nil
}

// basesOf returns the directories from which a name leads to a file to load.
func (s *search) basesOf(name string) (dirs []string) {
	suffix := string(filepath.Separator) + filepath.Clean(name)
	for _, file := range s.files {
		if dir, ok := strings.CutSuffix(file, suffix); ok {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// parents returns the directories above dir, the nearest first: those within its innermost top, and the others.
func (s *search) parents(dir string) (inside, outside []string) {
	top := ""
	for _, t := range s.tops {
		if filepath.IsLocal(pathBetween(t, dir)) && (top == "" || filepath.IsLocal(pathBetween(top, t))) {
			top = t
		}
	}

	if top != "" {
		for below := pathBetween(top, dir); below != "."; {
			below = filepath.Dir(below)
			inside = append(inside, filepath.Join(top, below)) // spelled as the user has, for errors
		}
		dir = top
	}

	for dir, _ = filepath.Abs(dir); dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		outside = append(outside, dir)
	}
	return inside, outside
}

// areAlike reports whether files differ only in comments and spacing, and so do those that they include. seen has the sets that were compared.
func (s *search) areAlike(files []candidate, seen map[string]bool) bool {
	var paths []string
	for _, file := range files {
		path, _ := filepath.Abs(file.path)
		paths = append(paths, path)
	}
	slices.Sort(paths)
	paths = slices.Compact(paths)

	key := strings.Join(paths, "\x00")
	if len(paths) < 2 || seen[key] {
		return true
	}
	seen[key] = true

	var tokens []token
	for i, path := range paths {
		other, err := tokensOf(path)
		if err != nil || i > 0 && !slices.Equal(withoutLayout(other), withoutLayout(tokens)) {
			return false
		}
		tokens = other
	}

	for _, name := range includesOf(tokens) {
		var included []candidate
		for _, path := range paths {
			included = append(included, s.candidates(name, filepath.Dir(path))...)
		}
		if !s.areAlike(included, seen) {
			return false
		}
	}
	return true
}

func tokensOf(path string) ([]token, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	return scan(path, text)
}

// withoutLayout returns the texts of the tokens. A directive stays one text, because its spaces and its end matter.
func withoutLayout(tokens []token) (texts []string) {
	for len(tokens) > 0 {
		var line []token
		line, tokens = cutLine(tokens)
		if line[0].text == "#" {
			texts = append(texts, join(line))
			continue
		}
		for _, t := range line {
			texts = append(texts, t.text)
		}
	}
	return texts
}

// includesOf returns the names that a file includes in any branch.
func includesOf(tokens []token) (names []string) {
	for len(tokens) > 0 {
		var line []token
		line, tokens = cutLine(tokens)
		if len(line) > 2 && line[0].text == "#" && line[1].text == "include" {
			_, name := includedName(line[2:])
			names = append(names, strings.ReplaceAll(name, `\`, "/"))
		}
	}
	return names
}

// levelsUp counts the steps up in a relative path.
func levelsUp(relative string) (n int) {
	for part := range strings.SplitSeq(relative, string(filepath.Separator)) {
		if part == ".." {
			n++
		}
	}
	return n
}

// pathBetween returns the relative path from a directory to a file or directory, or "" if there is none.
func pathBetween(from, to string) string {
	from, _ = filepath.Abs(from)
	to, _ = filepath.Abs(to)
	relative, _ := filepath.Rel(from, to)
	return relative
}
