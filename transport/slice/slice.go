// Package slice reads Slice, the interface language of Ice 3.7 and 3.8, and converts the parameters of an event between
// Ice's encoding and JSON or text. Start at [Load], which reads files. [Collect] turns them into what a cluster stores,
// and [Compile] reads that on each node.
//
// An event names its operation but not its interface, and its bytes do not describe themselves. The decoder is therefore
// stricter than Ice: it accepts an event only if the operation has one meaning that explains every byte. The parser is
// more lenient than Ice's compilers, and checks only what the encoding depends on.
package slice

import (
	"errors"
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
	budget     *budget // set only while a node compiles them
}

// Load reads Slice files, and the *.ice files in and below directories. As in Ice's compilers, each file is read by
// itself with its includes, so unrelated files may define the same names and use the same include guards.
func Load(paths []string) (*Definitions, error) {
	defs, _, err := load(paths)
	return defs, err
}

// load is like Load, and also returns the files that it has read.
func load(paths []string) (*Definitions, *sources, error) {
	src := &sources{search: search{known: map[[2]string][]candidate{}}, byID: map[string]*source{}, byPath: map[string]*source{}}
	var names []string
	for _, path := range paths {
		found, dir, err := listFiles(path)
		if err != nil {
			return nil, nil, err
		}
		for _, file := range found {
			name, _ := filepath.Rel(dir, file) // cannot fail: file begins with dir
			names = append(names, name)
		}
		src.add(dir, found, dir == path)
	}

	defs := newDefinitions()
	var invalid []error
	reported := map[string]bool{} // many files may include the same invalid one
	for i, path := range src.files {
		file, err := src.read(path)
		if err == nil {
			src.roots = append(src.roots, root{file, names[i]})
			err = defs.add(file.id, file.tokens, src.include)
		}
		if err != nil && !reported[err.Error()] {
			reported[err.Error()] = true
			invalid = append(invalid, err)
		}
	}
	if len(invalid) > 0 {
		return nil, nil, errors.Join(invalid...)
	}
	return defs, src, nil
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
		if !hidden && hasSliceExtension(name) && isFile(name) {
			files = append(files, name)
		}
		return nil
	})
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s contains no .ice file", path)
	}
	return files, path, err
}

func hasSliceExtension(name string) bool { return strings.EqualFold(filepath.Ext(name), ".ice") }

func newDefinitions() *Definitions {
	return &Definitions{operations: map[string][]*operation{}, classes: newClassIndex()}
}

// add adds the definitions of one file and its includes.
func (s *Definitions) add(id string, tokens []token, include includer) (err error) {
	defer catch(&err)
	p := parser{cursor: preprocess(id, tokens, include, s), into: s,
		names: map[string]*definition{}, enumerators: map[string]*definition{}}
	for !p.done() {
		p.definition()
	}
	return nil
}

// addOperations adds the operations of an interface or class. One that returns a value cannot be an event, so it counts only
// if all operations of its name return one.
func (s *Definitions) addOperations(of *definition) {
	for _, op := range of.operations {
		s.budget.spend(operationCost + len(op.owner) + len(op.digest)*len(s.operations[op.name]))
		if known := s.operations[op.name]; len(known) > 0 && known[0].returns != op.returns {
			if op.returns {
				continue
			}
			s.operations[op.name] = nil
		}

		same := func(o *operation) bool { return o.digest == op.digest && o.mode == op.mode }
		if !slices.ContainsFunc(s.operations[op.name], same) {
			s.operations[op.name] = append(s.operations[op.name], op)
		}
	}
}

func (s *Definitions) addClass(id string, class *definition) {
	s.budget.spend(len(class.digest) * len(s.classes.byID[id]))
	if !slices.ContainsFunc(s.classes.byID[id], func(c *definition) bool { return c.digest == class.digest }) {
		s.classes.byID[id] = append(s.classes.byID[id], class)
	}
}

// Only limits the operations to those that the named interfaces define or inherit. A name may omit outer modules.
func (s *Definitions) Only(interfaces []string) (_ *Definitions, err error) {
	defer catch(&err)
	var todo []*definition
	for _, name := range interfaces {
		s.budget.spend(8 * len(s.interfaces))
		before, suffix := len(todo), "::"+name
		for _, d := range s.interfaces {
			if d.name == name || strings.HasSuffix(d.name, suffix) {
				todo = append(todo, d)
			}
		}
		if len(todo) == before {
			return nil, fmt.Errorf("the Slice files define no interface %.300q", name)
		}
	}
	only := &Definitions{operations: map[string][]*operation{}, classes: s.classes, budget: s.budget}
	for seen := map[*definition]bool{}; len(todo) > 0; todo = todo[1:] {
		if d := todo[0]; !seen[d] {
			seen[d] = true
			s.budget.spend(tokenCost * (1 + len(d.bases)))
			only.addOperations(d)
			todo = append(todo, d.bases...)
		}
	}
	only.budget = nil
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
			return nil, &AmbiguousError{Operation: first.name,
				definers: fmt.Sprintf("%s (%s) and %s (%s)", first.owner, first.at.place(), other.owner, other.at.place())}
		}
	}
	return first, nil
}

// AmbiguousError reports an operation with several meanings. Its text names two of their interfaces and files.
type AmbiguousError struct {
	Operation string
	definers  string
}

func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("the operation %s is ambiguous: %s define it differently", e.Operation, e.definers)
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
