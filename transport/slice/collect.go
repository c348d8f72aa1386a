package slice

import (
	"cmp"
	"fmt"
	slashed "path"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"floe/fsm"
)

// Collect reads paths as [Load] does, and returns the files, with all that they include, as a cluster stores them.
//
// A file is named by its path below the given directory, by its base name, or as it was included. If a node would then
// resolve an #include to another file than this machine has, or to none, Collect rewrites that #include. The result therefore
// depends on no directory, and an export of it compiles as it is.
func Collect(paths, interfaces []string) (*fsm.Slice, error) {
	_, src, err := load(paths)
	if err != nil {
		return nil, err
	}

	c := collection{nameOf: map[*source]string{}, byName: map[string]*fsm.SliceFile{}}
	for _, root := range src.roots {
		c.add(root.source, root.name)
	}
	roots := len(c.order)
	for _, inc := range src.inclusions {
		c.add(inc.target, inc.nameFrom(c.nameOf[inc.from]))
	}

	stored := fsm.SetSlice{Interfaces: interfaces}
	for i, file := range c.order {
		text, err := c.portableText(file)
		if err != nil {
			return nil, err
		}
		stored.Files = append(stored.Files, fsm.SliceFile{Name: c.nameOf[file], Text: text, Included: i >= roots})
	}
	return stored.Checked()
}

// nameFrom proposes a name for the included file, with which the #include needs no change if that is possible. including is
// the name of the file that has the #include.
func (inc inclusion) nameFrom(including string) string {
	switch {
	case filepath.IsAbs(inc.written):
		return filepath.Base(inc.written)
	case inc.isBeside:
		return slashed.Join(slashed.Dir(including), inc.written)
	}
	return inc.written
}

// collection gives the files of a load distinct names.
type collection struct {
	order  []*source
	nameOf map[*source]string
	byName map[string]*fsm.SliceFile // only with their names
	names  fsm.SliceNames
}

// add names a file, unless it has a name. If the proposed one is taken, the name of the file's directory comes before it, or
// else a number.
func (c *collection) add(file *source, proposed string) {
	if c.nameOf[file] != "" {
		return
	}

	name := portableName(proposed)
	for n := 1; c.names.Add(name) != nil; n++ {
		base := slashed.Base(portableName(proposed))
		switch {
		case n == 1:
			name = portableName(filepath.Base(filepath.Dir(file.id)) + "/" + base)
		case n <= fsm.MaxSliceFiles:
			name = fmt.Sprintf("%d/%s", n, base)
		default: // the base name is too long, or has only dots
			name = fmt.Sprintf("%d.ice", n)
		}
	}
	c.order = append(c.order, file)
	c.nameOf[file] = name
	c.byName[name] = &fsm.SliceFile{Name: name}
}

// portableName changes a path as little as possible into a name that [fsm.SliceNames] accepts, apart from its length.
func portableName(proposed string) string {
	plain := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) || r == '"' || r == '\\' {
			return '_'
		}
		return r
	}, filepath.ToSlash(proposed))

	var name string
	for part := range strings.SplitSeq(slashed.Clean(plain), "/") {
		if hasSliceExtension(name) {
			name += "_"
		}
		name = slashed.Join(name, strings.TrimLeft(part, "."))
	}
	if !hasSliceExtension(name) {
		name += ".ice"
	}
	return name
}

// portableText returns the text of a file in UTF-8, with includes that a node resolves as this machine has.
func (c *collection) portableText(file *source) (string, error) {
	names := newTree(func(name string) *fsm.SliceFile { return c.byName[name] })
	from := c.nameOf[file]
	lines := strings.SplitAfter(file.text, "\n")

	for rest := file.tokens; len(rest) > 0; {
		var line []token
		line, rest = cutLine(rest)
		if err := checkValuesAreUTF8(line); err != nil {
			return "", err
		}
		if len(line) < 3 || line[0].text != "#" || line[1].text != "include" {
			continue
		}

		spelled, written := includedName(line[2:])
		target := file.includes[written] // nil for a standard file, or in a branch that was not read
		found := names.resolve(written, from)
		if target == nil || found != nil && found.Name == c.nameOf[target] {
			continue
		}

		text := &lines[line[2].line-1]
		if !strings.Contains(*text, spelled) {
			return "", fmt.Errorf("%s: write this #include on one line, without a comment or extra spaces in its name", line[0].place())
		}
		*text = strings.Replace(*text, spelled, `"`+relativeName(from, c.nameOf[target])+`"`, 1)
	}
	return strings.ToValidUTF8(strings.Join(lines, ""), string(unicode.ReplacementChar)), nil
}

// checkValuesAreUTF8 refuses a constant or default value in another encoding. It does not matter what becomes of a comment.
func checkValuesAreUTF8(line []token) error {
	inMetadata := false
	for _, t := range line {
		inMetadata = t.text == "[" || inMetadata && t.text != "]"
		if t.isString() && !inMetadata && !utf8.ValidString(t.text) {
			return fmt.Errorf("%s: a string is not UTF-8; save the file as UTF-8", t.place())
		}
	}
	return nil
}

// relativeName returns the path that leads from the directory of one file to another file.
func relativeName(from, to string) string {
	relative, _ := filepath.Rel(slashed.Dir(from), to) // cannot fail: both are below one directory
	return filepath.ToSlash(relative)
}

// CollectBelow is like [Collect] for files that are already as a cluster stores them, such as those of an export. It reads
// only below root, to which paths are relative, and changes no name or text.
func CollectBelow(root string, paths []string) (*fsm.Slice, error) {
	dir := directory{root: root, files: map[string]*fsm.SliceFile{}}
	var stored fsm.SetSlice
	for _, path := range paths {
		found, _, err := listFiles(filepath.Join(root, path))
		if err != nil {
			return nil, err
		}
		for _, path := range found {
			name, _ := filepath.Rel(root, path) // cannot fail: path begins with root
			file := dir.file(filepath.ToSlash(name))
			if file == nil {
				return nil, cmp.Or(dir.err, fmt.Errorf("%s is not a .ice file below %s", path, root))
			}
			if file.Included {
				file.Included = false
				stored.Files = append(stored.Files, *file)
			}
		}
	}

	_, err := newTree(dir.file).compile((*fsm.Slice)(&stored))
	if err := cmp.Or(dir.err, err); err != nil {
		return nil, err
	}
	for _, file := range dir.files {
		if file.Included {
			stored.Files = append(stored.Files, *file)
		}
	}
	return stored.Checked()
}

// directory reads the files of a tree from disk.
type directory struct {
	root  string
	files map[string]*fsm.SliceFile
	err   error // of a file that exists, but cannot be read
}

// file returns the file of a name, or nil.
func (d *directory) file(name string) *fsm.SliceFile {
	if d.files[name] != nil {
		return d.files[name]
	}
	path := filepath.Join(d.root, name)
	if new(fsm.SliceNames).Add(name) != nil || !isFile(path) {
		return nil
	}

	text, err := readText(path)
	if err != nil {
		d.err = err
		return nil
	}
	tokens, _ := scan(path, text) // the compilation reports any error
	if err := checkValuesAreUTF8(tokens); err != nil {
		d.err = err
		return nil
	}
	d.files[name] = &fsm.SliceFile{Name: name, Text: strings.ToValidUTF8(text, string(unicode.ReplacementChar)), Included: true}
	return d.files[name]
}
