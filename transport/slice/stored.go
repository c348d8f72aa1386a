package slice

import (
	"fmt"
	slashed "path"
	"strings"

	"floe/fsm"
)

// Compile parses a cluster's definitions. It reads no file, so every node gets the same result, and its time and memory are
// bounded whatever the text. It returns nil for nil.
func Compile(stored *fsm.Slice) (*Selection, error) {
	if stored == nil {
		return nil, nil
	}
	return newTree(stored.File).compile(stored)
}

// tree is a set of files that has all their includes, apart from the standard ones.
type tree struct {
	file    func(name string) *fsm.SliceFile // nil if there is none
	scanned map[string][]token               // the files that were read
	tokens  int                              // of those files
}

func newTree(file func(name string) *fsm.SliceFile) *tree {
	return &tree{file: file, scanned: map[string][]token{}}
}

// compile reads each file of stored by itself, unless it is only included.
func (t *tree) compile(stored *fsm.Slice) (*Selection, error) {
	defs := newDefinitions()
	defs.budget = &budget{left: maxWork}
	for _, file := range stored.Files {
		if file.Included {
			continue
		}
		tokens, err := t.read(&file)
		if err != nil {
			return nil, err
		}
		if err := defs.add(file.Name, tokens, t.include); err != nil {
			return nil, err
		}
	}

	selection, err := defs.Select(stored.Interfaces)
	defs.budget = nil
	return selection, err
}

func (t *tree) read(file *fsm.SliceFile) ([]token, error) {
	if tokens, ok := t.scanned[file.Name]; ok {
		return tokens, nil
	}

	tokens, err := scanAtMost(file.Name, file.Text, maxStoredTokens)
	if err != nil {
		return nil, err
	}
	t.tokens += len(tokens)
	if t.tokens > maxStoredTokens {
		return nil, fmt.Errorf("the files have more than %d tokens; %s", maxStoredTokens, loadFewer)
	}
	t.scanned[file.Name] = tokens
	return tokens, nil
}

// resolve returns the file that an #include in the file from names, or nil. It looks beside that file, and then at the top.
func (t *tree) resolve(name, from string) *fsm.SliceFile {
	name = strings.ReplaceAll(name, `\`, "/")
	if slashed.IsAbs(name) {
		return nil
	}
	if file := t.file(slashed.Join(slashed.Dir(from), name)); file != nil {
		return file
	}
	return t.file(slashed.Clean(name))
}

// include implements includer.
func (t *tree) include(name, from string) (id string, tokens []token, err error) {
	if file := t.resolve(name, from); file != nil {
		tokens, err = t.read(file)
		return file.Name, tokens, err
	}

	name = strings.ReplaceAll(name, `\`, "/")
	if standard[name] == "" {
		return "", nil, fmt.Errorf("the included file %.200q is not among the files; add it under that name", name)
	}
	return includeStandard(name, from)
}
