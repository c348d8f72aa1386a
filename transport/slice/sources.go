package slice

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"floe/transport/textfile"
)

// sources finds and scans files.
type sources struct {
	dirs    []string
	scanned map[string][]token
}

// systemDirs are where Ice's packages install their Slice files.
var systemDirs = []string{"/usr/share/ice/slice", "/usr/share/slice", "/usr/local/share/ice/slice", "/opt/homebrew/share/ice/slice"}

// standard declares the types of the Ice files that applications commonly include, for machines without Ice.
var standard = map[string]string{
	"Ice/BuiltinSequences.ice": `module Ice { sequence<bool> BoolSeq; sequence<byte> ByteSeq; sequence<short> ShortSeq;
		sequence<int> IntSeq; sequence<long> LongSeq; sequence<float> FloatSeq; sequence<double> DoubleSeq;
		sequence<string> StringSeq; sequence<Value> ObjectSeq; sequence<Object*> ObjectProxySeq; }`,
	"Ice/Identity.ice": `module Ice { struct Identity { string name; string category; } sequence<Identity> IdentitySeq; }`,
	"Ice/Context.ice":  `module Ice { dictionary<string, string> Context; }`,
	"Ice/Current.ice":  "#include <Ice/Context.ice>\n#include <Ice/Identity.ice>",
}

// read returns the tokens of a file, and an id that is the same for all paths to it.
func (s *sources) read(path string) (id string, tokens []token, err error) {
	if id, err = filepath.Abs(path); err != nil {
		return "", nil, err
	}
	if resolved, err := filepath.EvalSymlinks(id); err == nil { // fails for a pipe
		id = resolved
	}
	if tokens, ok := s.scanned[id]; ok {
		return id, tokens, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return "", nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return "", nil, err
	}
	if len(text) > maxFile {
		return "", nil, fmt.Errorf("%s is larger than %d bytes", path, maxFile)
	}
	s.scanned[id], err = scan(path, textfile.Normalize(string(text)))
	return id, s.scanned[id], err
}

// include implements includer. It also tries the parents of the including file, where <project/Types.ice> usually is.
func (s *sources) include(name, from string) (id string, tokens []token, err error) {
	name = strings.ReplaceAll(name, `\`, "/")
	dirs := slices.Concat([]string{filepath.Dir(from)}, s.dirs)
	for dir, _ := filepath.Abs(dirs[0]); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		dirs = append(dirs, filepath.Dir(dir))
	}
	if dirs = append(dirs, systemDirs...); filepath.IsAbs(name) {
		dirs = []string{""}
	}
	for _, dir := range dirs {
		if path := filepath.Join(dir, name); isFile(path) {
			return s.read(path)
		}
	}
	return includeStandard(name, from)
}

// includeStandard is an includer that reads no file.
func includeStandard(name, _ string) (id string, tokens []token, err error) {
	text, ok := standard[name]
	if !ok {
		return "", nil, fmt.Errorf("cannot find the included file %.200q; add its directory to --slice", name)
	}
	tokens, err = scan(name, text)
	return name, tokens, err
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
