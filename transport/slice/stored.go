package slice

import (
	"fmt"
	slashed "path"

	"floe/fsm"
)

// Compile parses a cluster's definitions. It reads no file, so every node gets the same result. It returns nil for nil.
func Compile(stored *fsm.Slice) (*Selection, error) {
	if stored == nil {
		return nil, nil
	}

	src := &storedSources{stored: stored, scanned: map[string][]token{}}
	defs := newDefinitions()
	for _, file := range stored.Files {
		if file.Included {
			continue
		}
		tokens, err := src.read(&file)
		if err == nil {
			err = defs.add(file.Name, tokens, src.include)
		}
		if err != nil {
			return nil, err
		}
	}
	return defs.Select(stored.Interfaces)
}

// storedSources finds and scans the files of a cluster's definitions.
type storedSources struct {
	stored  *fsm.Slice
	scanned map[string][]token
}

func (s *storedSources) read(file *fsm.SliceFile) (tokens []token, err error) {
	tokens, ok := s.scanned[file.Name]
	if !ok {
		tokens, err = scan(file.Name, file.Text)
		s.scanned[file.Name] = tokens
	}
	return tokens, err
}

// include implements includer.
func (s *storedSources) include(name, from string) (id string, tokens []token, err error) {
	for _, candidate := range []string{slashed.Join(slashed.Dir(from), name), slashed.Clean(name)} {
		if file := s.stored.File(candidate); file != nil {
			tokens, err = s.read(file)
			return file.Name, tokens, err
		}
	}
	if standard[name] == "" {
		return "", nil, fmt.Errorf("the included file %.200q is not among the files", name)
	}
	return includeStandard(name, from)
}
