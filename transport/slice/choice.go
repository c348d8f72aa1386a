package slice

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// This file chooses among several copies of an included file. Nearness alone never does, because a stale copy or another
// team's can be the nearest.

// narrow returns those of the sorted candidates that an #include in dir may mean.
func (s *search) narrow(found []candidate, dir string) []candidate {
	if preferred := s.directlyUnder(found, 2); len(preferred) > 0 {
		found = preferred
	}
	if len(found) == 1 {
		return found
	}

	offered := s.directlyUnder(found, 1)
	isNearestOffered := len(offered) > 0 && offered[0] == found[0]
	switch {
	case isNearestOffered && s.isOwn(found, dir):
		return found[:1]
	case hasOneNearest(found) && s.haveOneLayout(found, dir):
		if len(offered) == 0 || isNearestOffered { // otherwise the user has named the directory of a farther one
			return found[:1]
		}
	case len(offered) == 1 && !s.isUsedInItsTree(offered[0], dir): // it is there for other trees, as on an include path
		return offered
	}
	return found
}

func hasOneNearest(sorted []candidate) bool { return sorted[0].distance < sorted[1].distance }

// directlyUnder returns the candidates whose directory was named at least that many times.
func (s *search) directlyUnder(found []candidate, times int) []candidate {
	return slices.DeleteFunc(slices.Clone(found), func(c candidate) bool {
		count := 0
		for _, named := range s.named {
			if pathBetween(named, c.dir) == "." {
				count++
			}
		}
		return count < times
	})
}

// isOwn reports whether one copy is the nearest, and its directory lies below a named one that has dir too.
func (s *search) isOwn(sorted []candidate, dir string) bool {
	isTree := func(named string) bool {
		below := pathBetween(named, sorted[0].dir)
		return below != "." && filepath.IsLocal(below) && filepath.IsLocal(pathBetween(named, dir))
	}
	return hasOneNearest(sorted) && slices.ContainsFunc(s.named, isTree)
}

// haveOneLayout reports whether the nearest copy is a file of the load, and all others lie at the same place in their trees.
func (s *search) haveOneLayout(sorted []candidate, dir string) bool {
	nearest := sorted[0].path
	if !slices.ContainsFunc(s.files, func(file string) bool { return pathBetween(file, nearest) == "." }) {
		return false
	}

	const separator = string(filepath.Separator)
	place := separator + strings.TrimPrefix(pathBetween(dir, nearest), strings.Repeat(".."+separator, sorted[0].distance))
	return !slices.ContainsFunc(sorted, func(c candidate) bool {
		path, _ := filepath.Abs(c.path)
		return !strings.HasSuffix(path, place)
	})
}

// isUsedInItsTree reports whether the candidate has an interface, or a file of its tree includes one of its name.
func (s *search) isUsedInItsTree(c candidate, dir string) bool {
	own, _ := tokensOf(c.path) // the load reports any error
	if slices.ContainsFunc(own, func(t token) bool { return t.text == "interface" }) {
		return true
	}

	tree := branchTo(c.dir, dir)
	hasItsName := func(included string) bool { return filepath.Base(included) == filepath.Base(c.path) }
	return slices.ContainsFunc(s.files, func(file string) bool {
		if !filepath.IsLocal(pathBetween(tree, file)) {
			return false
		}
		tokens, _ := tokensOf(file)
		return slices.ContainsFunc(includesOf(tokens), hasItsName)
	})
}

// branchTo returns the highest directory that contains target but not dir, or target if that contains dir.
func branchTo(target, dir string) string {
	relative := pathBetween(dir, target)
	parts := strings.Split(relative, string(filepath.Separator))
	return filepath.Join(dir, filepath.Join(parts[:min(levelsUp(relative)+1, len(parts))]...))
}

// ambiguousInclude names the copies that an #include in dir may mean, and the ways to choose one.
func (s *search) ambiguousInclude(name, dir string, found []candidate) error {
	var copies, dirs, spellings []string
	for _, c := range found {
		copies = append(copies, c.path)
		dirs = append(dirs, c.dir)
		spellings = append(spellings, `"`+filepath.ToSlash(pathBetween(dir, c.path))+`"`)
	}

	own := ""
	if s.isOwn(found, dir) {
		own = fmt.Sprintf("add %s to the paths if this tree means its own copy, ", found[0].dir)
	}
	return fmt.Errorf("the included file %.200q may be %s, which differ in their text or includes; %sname %s twice among the paths to "+
		"prefer it for all trees, write #include %s, or move a stale copy away",
		name, strings.Join(copies, " or "), own, strings.Join(dirs, " or "), strings.Join(spellings, " or "))
}
