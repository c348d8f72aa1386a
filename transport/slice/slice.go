// Package slice reads Slice, the interface language of Ice 3.7 and 3.8, and converts the parameters of an event between
// Ice's encoding and JSON or text. Start at [Load].
//
// An event names its operation but not its interface, and its bytes do not describe themselves. The decoder is therefore
// stricter than Ice: it accepts an event only if the operation has one meaning that explains every byte. The parser is
// more lenient than Ice's compilers, and checks only what the encoding depends on.
package slice

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	maxFile    = 16 << 20 // bytes of one Slice file
	maxTokens  = 2 << 20  // of a file with its includes and macro expansions
	maxNesting = 100      // of includes, macros, expressions and modules
	maxDepth   = 400      // of a value; leaves room for the 100 nested class instances that Ice allows
	maxValues  = 4 << 20  // in one event; a sequence<byte> is one value
	maxOutput  = 32 << 20 // bytes of one event as JSON, as text or encoded
)

// Definitions holds the operations and classes of some Slice files. It is immutable.
type Definitions struct {
	interfaces []*definition
	operations map[string][]*operation // the distinct operations of each name
	classes    classIndex
}

// Load reads Slice files, and the *.ice files in and below directories. As in Ice's compilers, each file is read by
// itself with its includes, so unrelated files may define the same names and use the same include guards.
func Load(paths []string) (*Definitions, error) {
	var files []string
	src := &sources{scanned: map[string][]token{}}
	for _, path := range paths {
		found, dir, err := listFiles(path)
		if err != nil {
			return nil, err
		}
		files, src.dirs = append(files, found...), append(src.dirs, dir)
	}
	for _, file := range files {
		src.dirs = append(src.dirs, filepath.Dir(file))
	}
	src.dirs = slices.Compact(src.dirs)
	defs := newDefinitions()
	for _, file := range files {
		id, tokens, err := src.read(file)
		if err == nil {
			err = defs.add(id, tokens, src.include)
		}
		if err != nil {
			return nil, err
		}
	}
	return defs, nil
}

// listFiles returns the Slice files that a path stands for, and the directory in which to look for includes.
func listFiles(path string) (files []string, dir string, err error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, filepath.Dir(path), err
	}
	root := path + string(filepath.Separator) // follows a symbolic link
	err = filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == root {
			return err
		}
		hidden := strings.HasPrefix(entry.Name(), ".")
		if hidden && entry.IsDir() {
			return fs.SkipDir
		}
		if !hidden && strings.EqualFold(filepath.Ext(name), ".ice") && isFile(name) {
			files = append(files, name)
		}
		return nil
	})
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s contains no .ice file", path)
	}
	return files, path, err
}

func newDefinitions() *Definitions {
	return &Definitions{operations: map[string][]*operation{}, classes: newClassIndex()}
}

// add adds the definitions of one file and its includes.
func (s *Definitions) add(id string, tokens []token, include includer) (err error) {
	defer catch(&err)
	p := parser{cursor: preprocess(id, tokens, include), into: s, names: map[string]*definition{}}
	for !p.done() {
		p.definition()
	}
	return nil
}

func (s *Definitions) addOperations(of *definition) {
	for _, op := range of.operations {
		same := func(o *operation) bool { return o.digest == op.digest && o.mode == op.mode }
		if !slices.ContainsFunc(s.operations[op.name], same) {
			s.operations[op.name] = append(s.operations[op.name], op)
		}
	}
}

func (s *Definitions) addClass(id string, class *definition) {
	if !slices.ContainsFunc(s.classes.byID[id], func(c *definition) bool { return c.digest == class.digest }) {
		s.classes.byID[id] = append(s.classes.byID[id], class)
	}
}

// Only limits the operations to those that the named interfaces define or inherit. A name may omit outer modules.
func (s *Definitions) Only(interfaces []string) (*Definitions, error) {
	var todo []*definition
	for _, name := range interfaces {
		before := len(todo)
		for _, d := range s.interfaces {
			if d.name == name || strings.HasSuffix(d.name, "::"+name) {
				todo = append(todo, d)
			}
		}
		if len(todo) == before {
			return nil, fmt.Errorf("the Slice files define no interface %q", name)
		}
	}
	only := &Definitions{operations: map[string][]*operation{}, classes: s.classes}
	for seen := map[*definition]bool{}; len(todo) > 0; todo = todo[1:] {
		if d := todo[0]; !seen[d] {
			seen[d] = true
			only.addOperations(d)
			todo = append(todo, d.bases...)
		}
	}
	return only, nil
}

// find returns the operation of a name. All operations of that name must have the same parameters, and the same mode if
// that matters.
func (s *Definitions) find(name string, modeMatters bool) (*operation, error) {
	all := s.operations[name]
	if len(all) == 0 {
		return nil, fmt.Errorf("the Slice definitions have no operation %.100q", strings.Clone(name)) // name must not escape
	}
	first := all[0]
	for _, other := range all[1:] {
		if modeMatters || other.digest != first.digest {
			return nil, fmt.Errorf("the operation %s is ambiguous: %s (%s) and %s (%s) define it differently",
				first.name, first.owner, first.at.place(), other.owner, other.at.place())
		}
	}
	return first, nil
}

// failure unwinds the recursion of the parser or a codec, as a panic that catch converts to an error.
type failure struct{ error }

func catch(err *error) {
	switch r := recover().(type) {
	case nil:
	case failure:
		*err = r.error
	default:
		panic(r)
	}
}
