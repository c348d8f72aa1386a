package apply

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

// desired holds what the files of one apply contain.
type desired struct {
	desiredGraph
	desiredSettings
	desiredGroups
	desiredSlice
	desiredKeeps
	// hasGraph is true if the files describe the graph, so that it can be pruned.
	hasGraph   bool
	scripts    []*inputFile
	routeFiles []*inputFile
	empty      []*inputFile // those without a command
	undo       *undoFile
	warnings   []string
	wireError  func(error) *api.Error // see Engine
}

type inputFile struct {
	name, text string
	alone      bool // it is the only file, so messages need not name it
	emptyGraph bool // it has no command, and stands for the graph
}

func (f *inputFile) prefix() string {
	if f.alone {
		return ""
	}
	return f.name + ": "
}

// wrap adds the file's name to an error.
func (f *inputFile) wrap(err *api.Error) error {
	e := *err
	e.Message = f.prefix() + e.Message
	return &e
}

// place is the position of a command.
type place struct {
	file *inputFile
	line int
}

func (p place) String() string {
	if p.file.alone {
		return fmt.Sprintf("line %d", p.line)
	}
	return fmt.Sprintf("line %d of %s", p.line, p.file.name)
}

func (p place) error(err error) error { return p.file.wrap(lineError(p.line, err.Error())) }

func findingText(f routing.Finding) string { return strings.Replace(f.String(), "warning: ", "", 1) }

// IsUndoFile reports whether f begins like an undo file.
func IsUndoFile(f api.File) bool { return strings.HasPrefix(f.Content(), undoMagic) }

// parseFiles parses scripts and undo files, and sets route files aside. If size is not nil, it first checks large
// scripts with it.
func parseFiles(files []api.File, wireError func(error) *api.Error, size func(text string) error) (*desired, error) {
	d := &desired{desiredGraph: *newDesiredGraph(), wireError: wireError}
	for _, file := range files {
		if sliceFile, ok := cutSliceFile(file); ok {
			d.sliceFiles = append(d.sliceFiles, sliceFile)
			continue
		}

		f := &inputFile{name: file.Name, text: file.Content(), alone: len(files) == 1}
		var err error
		switch isUndo := IsUndoFile(file); {
		case isUndo && !f.alone:
			err = errorf(api.BadRequest, "an undo file must be applied by itself")
		case isUndo:
			d.undo, err = parseUndo(f.text)
		case script.IsRouteFile(f.text):
			d.routeFiles = append(d.routeFiles, f)
		default:
			err = d.addScript(f, size)
		}
		if err != nil && isSliceName(f.name) {
			err = errorf(api.BadRequest, "%s", sliceFileHint)
		}
		if err != nil {
			return nil, f.wrap(wireError(err))
		}
	}
	return d, d.prepareSlice()
}

// largeScript is the size in bytes above which a script is checked against the limits before it is parsed.
const largeScript = 1 << 20

func (d *desired) addScript(f *inputFile, size func(text string) error) error {
	if size != nil && len(f.text) > largeScript {
		if err := size(f.text); err != nil {
			return err
		}
	}
	d.scripts = append(d.scripts, f)
	empty := true
	err := eachCommand(f.text, func(c script.Command) error {
		empty = false
		return d.add(place{f, c.Line}, c)
	})
	if empty {
		d.addEmpty(f)
	}
	return err
}

// addEmpty adds a file without commands. Only its name tells which kind it describes.
func (d *desired) addEmpty(f *inputFile) {
	d.empty = append(d.empty, f)
	switch name := path.Base(f.name); {
	case name == "clusters.txt":
		d.clusters = orEmpty(d.clusters)
	case name == "policies.txt":
		d.policies = orEmpty(d.policies)
	case name == "groups.txt":
		_ = d.addGroup(place{}, []string{"none"}) // cannot fail
	case name == "access.txt":
		d.grants = orEmpty(d.grants)
	case name == "meids.txt":
		d.routeFiles = append(d.routeFiles, &inputFile{name: f.name, text: "meid_map|start\nmeid_map|end|0\n"})
	case name == "routes.txt", path.Ext(name) == ".rt": // routes are replaced by a table, and never pruned
	case name == "rmr.txt", name == "slice.txt": // it may be a user's own file, from before exports had one
	case f.alone, strings.HasPrefix(name, "graph"):
		f.emptyGraph, d.hasGraph = true, true
	}
}

func (d *desired) add(at place, c script.Command) (err error) {
	switch words := c.Texts(); words[0] {
	case "create":
		d.hasGraph = true
		if err := d.checkTopicWords(at, c.Words[1:]); err != nil {
			return err
		}
		return d.addTopics(at, words[1:])
	case "link":
		d.hasGraph = true
		return d.addLink(at, c.Words[1:])
	case "clusters":
		err = d.addCluster(at, words[1:])
	case "policy":
		err = d.addPolicy(at, words[1:])
	case "group":
		err = d.addGroup(at, words[1:])
	case "access":
		err = d.addAccess(at, words[1:])
	case "routes":
		err = d.addRoutesCommand(at, words[1:])
	case "keep":
		err = d.addKeep(words[1:])
	case "slice":
		err = d.addSliceCommand(at, words[1:])
	default:
		err = fmt.Errorf("%.100q is not allowed in a graph script, which holds create and link commands, "+
			"or clusters, policy, group, slice, access, routes and keep%s", words[0], commentHint(words[0]))
	}
	if err != nil {
		return lineError(at.line, err.Error())
	}
	return nil
}

// commentHint returns an addition to an error if one of the words looks like the start of a comment.
func commentHint(words ...string) string {
	if slices.ContainsFunc(words, func(w string) bool { return strings.HasPrefix(w, "#") }) {
		return "; # starts no comment, use /* */"
	}
	return ""
}

// checkTopicWords refuses a create command that seems to have swallowed a comment or a flag, and warns if it seems to have
// swallowed the next command. An export has one topic per command, and so passes.
func (d *desired) checkTopicWords(at place, names []script.Word) error {
	if len(names) < 2 {
		return nil
	}
	for _, w := range names {
		if hint := commentHint(w.Text); hint != "" && !w.Quoted {
			return lineError(at.line, fmt.Sprintf("%.100q and the words after it would be topics%s, or quote the name", w.Text, hint))
		}
		if strings.HasPrefix(w.Text, "--") && !w.Quoted {
			return lineError(at.line, fmt.Sprintf("create has no flags, so %.100q would be a topic; use policy set, or quote the name", w.Text))
		}
	}
	for _, w := range names[1:] {
		isCommand := w.Text == "create" || w.Text == "link"
		if isCommand && !w.Quoted && len(d.warnings) < maxWarnings {
			d.warnings = append(d.warnings, fmt.Sprintf("%sline %d: %q and the words after it are topics: "+
				"end the command before it, or quote the name", at.file.prefix(), at.line, w.Text))
			break
		}
	}
	return nil
}
