package slice

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// sources finds and scans the files of this machine.
type sources struct {
	search

	byID   map[string]*source
	byPath map[string]*source

	roots      []root
	inclusions []inclusion // in the order in which they were read
}

// source is a file that was read.
type source struct {
	id       string // the same for all paths to it
	text     string
	tokens   []token
	includes map[string]*source // by the name in the #include
}

// root is a file that a user has named. name is relative to the named directory, or else the base name.
type root struct {
	*source
	name string
}

// inclusion is an #include that was followed to a file.
type inclusion struct {
	from, target *source
	written      string
	isBeside     bool // it was found relative to the including file
}

// standard declares the types of the Ice files that applications commonly include, for machines without Ice.
var standard = map[string]string{
	"Ice/BuiltinSequences.ice": `module Ice { sequence<bool> BoolSeq; sequence<byte> ByteSeq; sequence<short> ShortSeq;
		sequence<int> IntSeq; sequence<long> LongSeq; sequence<float> FloatSeq; sequence<double> DoubleSeq;
		sequence<string> StringSeq; sequence<Value> ObjectSeq; sequence<Object*> ObjectProxySeq; }`,
	"Ice/Identity.ice": `module Ice { struct Identity { string name; string category; } sequence<Identity> IdentitySeq; }`,
	"Ice/Context.ice":  `module Ice { dictionary<string, string> Context; }`,
	"Ice/Current.ice":  "#include <Ice/Context.ice>\n#include <Ice/Identity.ice>",
}

func (s *sources) read(path string) (*source, error) {
	id, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	if resolved, err := filepath.EvalSymlinks(id); err == nil { // fails for a pipe
		id = resolved
	}
	if file := s.byID[id]; file != nil {
		return file, nil
	}

	file := &source{id: id, includes: map[string]*source{}}
	if file.text, err = readText(path); err != nil {
		return nil, err
	}
	if file.tokens, err = scan(path, file.text); err != nil {
		return nil, err
	}
	s.byID[id] = file
	s.byPath[path] = file
	return file, nil
}

// readText returns the normalized content of a file.
func readText(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()

	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return "", err
	}
	if len(text) > maxFile {
		return "", fmt.Errorf("%s is larger than %d bytes", path, maxFile)
	}
	return normalize(string(text)), nil
}

// include implements includer.
func (s *sources) include(written, from string) (id string, tokens []token, err error) {
	name := strings.ReplaceAll(written, `\`, "/")
	path, isBeside, err := s.find(name, filepath.Dir(from))
	if err != nil {
		return "", nil, err
	}
	if path == "" {
		return includeStandard(name, from)
	}
	file, err := s.read(path)
	if err != nil {
		return "", nil, err
	}

	if including := s.byPath[from]; including != nil && including.includes[written] == nil { // nil for a standard file
		including.includes[written] = file
		s.inclusions = append(s.inclusions, inclusion{from: including, target: file, written: name, isBeside: isBeside})
	}
	return file.id, file.tokens, nil
}

// includeStandard is an includer that reads no file.
func includeStandard(name, _ string) (id string, tokens []token, err error) {
	text, ok := standard[name]
	if !ok {
		return "", nil, fmt.Errorf("cannot find the included file %.200q; add its directory to the paths", name)
	}
	tokens, err = scan(name, text)
	return name, tokens, err
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
