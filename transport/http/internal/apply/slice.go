package apply

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"floe/fsm"
	"floe/topics/access"
	"floe/topics/brief"
	"floe/transport/http/api"
	"floe/transport/http/script"
	"floe/transport/slice"
)

// This file has the Slice definitions in scripts and exports. slice_load.go has their own requests.

// desiredSlice holds the slice commands of scripts, and the Slice files that came with them.
type desiredSlice struct {
	sliceFiles   []api.File // named as the cluster stores them
	sliceChoices []string
	sliceLoad    *place // of the first such command, or nil
	hasSlice     bool   // a script has a slice command
	// slice is the result of prepareSlice. It is nil without a load.
	slice *fsm.Slice
}

// cutSliceFile returns a Slice file of an apply with the name that the cluster stores. ok is false for any other file.
func cutSliceFile(f api.File) (_ api.File, ok bool) {
	f.Name, ok = strings.CutPrefix(f.Name, script.SliceDir+"/")
	return f, ok && isSliceName(f.Name)
}

func isSliceName(name string) bool { return strings.EqualFold(path.Ext(name), ".ice") }

const sliceFileHint = "a Slice file is no script; load it with floe slice load, or name it in the command slice load of a script"

func (d *desiredSlice) addSliceCommand(at place, args []string) error {
	d.hasSlice = true
	switch {
	case slices.Equal(args, []string{"none"}):
		return nil
	case len(args) == 0 || args[0] != "load":
		return errors.New("expected slice load PATH... [--root DIR] [--interface [TOPIC=]NAME,...], or slice none")
	}

	load, err := script.ParseSliceLoad(args[1:])
	if d.sliceLoad == nil {
		d.sliceLoad = &at
	}
	d.sliceChoices = append(d.sliceChoices, load.Interfaces...)
	if len(d.sliceChoices) > fsm.MaxSliceInterfaces {
		return fmt.Errorf("the files have more than %d interface choices; use patterns", fsm.MaxSliceInterfaces)
	}
	return err
}

// prepareSlice compiles the definitions, once all files are parsed.
func (d *desiredSlice) prepareSlice() (err error) {
	switch {
	case d.sliceLoad == nil && len(d.sliceFiles) > 0:
		return errorf(api.BadRequest, "%.300s/%.300s: %s", script.SliceDir, d.sliceFiles[0].Name, sliceFileHint)
	case d.sliceLoad == nil:
		return nil
	case len(d.sliceFiles) == 0:
		return d.sliceLoad.error(fmt.Errorf("the request has no Slice file; apply it with the floe command of this release, "+
			"or send each file as %s/NAME.ice", script.SliceDir))
	}
	d.slice, err = prepareSlice(d.sliceFiles, d.sliceChoices)
	return err
}

// prepareSlice returns the definitions that a client has sent as the cluster is to store them.
func prepareSlice(files []api.File, interfaces []string) (*fsm.Slice, error) {
	sent := fsm.SetSlice{Interfaces: interfaces}
	for _, f := range files {
		sent.Files = append(sent.Files, fsm.SliceFile{Name: f.Name, Text: f.Content(), Included: f.Included})
	}
	return prepareSliceOp(sent)
}

func prepareSliceOp(sent fsm.SetSlice) (*fsm.Slice, error) {
	stored, err := slice.Prepare(sent)
	switch {
	case err == nil:
		return stored, nil
	case (*fsm.Slice)(&sent).Size() > fsm.MaxSliceBytes:
		return nil, errorf(api.TooLarge, "%v", err)
	}
	return nil, errorf(api.BadRequest, "%v", err)
}

// SliceFiles returns the files of the definitions, which may be nil, with a prefix before their names.
func SliceFiles(stored *fsm.Slice, prefix string) []api.File {
	files := []api.File{}
	if stored == nil {
		return files
	}
	for _, f := range stored.Files {
		files = append(files, api.File{Name: prefix + f.Name, Text: f.Text, Included: f.Included})
	}
	return files
}

// sliceOps plans the change of the definitions.
func (p *applyPlan) sliceOps(d *desiredSlice) ([]fsm.Op, error) {
	if !d.hasSlice {
		return nil, nil
	}
	if p.permissions != nil {
		return nil, p.permissions.Deny(access.Administer, "the Slice definitions")
	}
	if d.slice.Equal(p.all.Slice) {
		return nil, nil
	}

	unnamed := unnamedSlice(p.all.Slice, d.slice)
	if len(unnamed) > 0 && !p.prunes(kindSlice, "") {
		if d.slice == nil {
			return nil, nil
		}
		// The rest cannot be kept, since the definitions compile only as a whole. The files may be an old export.
		p.sliceRefusal = fmt.Sprintf("the files would replace the Slice definitions, and do not name %s; nothing was changed. "+
			"Add that to the files, or remove it with --prune --only %s", brief.List(unnamed, brief.Usual), kindSlice)
	}
	return []fsm.Op{d.slice.Op()}, nil
}

// unnamedSlice lists the files and interface choices of current that desired lacks. Either may be nil. A file that was only
// included goes with its #include.
func unnamedSlice(current, desired *fsm.Slice) (unnamed []string) {
	if current == nil {
		return nil
	}
	for _, f := range current.Files {
		if !f.Included && desired.File(f.Name) == nil {
			unnamed = append(unnamed, f.Name)
		}
	}
	for _, choice := range current.Interfaces {
		if desired == nil || !slices.Contains(desired.Interfaces, choice) {
			unnamed = append(unnamed, "--interface "+choice)
		}
	}
	return unnamed
}

// SliceLines returns a change of the definitions as the lines of a diff, with its warnings.
func SliceLines(d slice.Difference) (removed, added, warnings []string) {
	for _, item := range d.Removed {
		removed = append(removed, "slice "+item)
	}
	for _, item := range d.Changed {
		added = append(added, "slice "+item+" (changed)")
	}
	for _, item := range d.Added {
		added = append(added, "slice "+item)
	}
	return removed, added, sliceWarnings(d)
}

func sliceWarnings(d slice.Difference) (warnings []string) {
	if len(d.Ambiguous) > 0 {
		warnings = append(warnings, "several interfaces define these operations differently, so their events cannot be converted: "+
			brief.List(d.Ambiguous, brief.Usual)+"; choose with --interface [TOPIC=]NAME")
	}
	if len(d.AmbiguousElsewhere) > 0 {
		warnings = append(warnings, "several interfaces define these operations differently, so they are converted only on the "+
			"topics that --interface names: "+brief.List(d.AmbiguousElsewhere, brief.Usual))
	}
	if len(d.AmbiguousClasses) > 0 {
		warnings = append(warnings, "several classes have these compact ids or names, so events with them cannot be converted: "+
			brief.List(d.AmbiguousClasses, brief.Usual)+"; give each class its own, or load only one of them")
	}
	if d.DiffersInIce37 {
		warnings = append(warnings, "the definitions depend on __ICE_VERSION__, and are read as by Ice 3.8; "+
			"for programs of Ice 3.7, begin the files with a line such as #define __ICE_VERSION__ 30710")
	}
	return warnings
}

// sliceValue identifies the content of the definitions. It is "" for nil.
func sliceValue(stored *fsm.Slice) string {
	if stored == nil {
		return ""
	}
	return fingerprint(stored)
}

// exportSlice returns slice.txt and the Slice files.
func exportSlice(v *fsm.View) []api.File {
	if v.Slice == nil {
		return []api.File{api.NewFile("slice.txt", "slice none\n")}
	}

	var text strings.Builder
	for _, f := range v.Slice.Files {
		name := f.Name
		if strings.HasPrefix(name, "-") {
			name = "./" + name
		}
		if !f.Included {
			fmt.Fprintf(&text, "slice load --root %s %s\n", script.SliceDir, quoteWord(name))
		}
	}
	for _, choice := range v.Slice.Interfaces {
		fmt.Fprintf(&text, "slice load --interface %s\n", quoteWord(choice))
	}
	return append([]api.File{api.NewFile("slice.txt", text.String())}, SliceFiles(v.Slice, script.SliceDir+"/")...)
}
