package slice

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"floe/fsm"
	"floe/transport/ice/proto"
)

// reviewing lets the requests of clients compile one at a time, so that their number does not multiply the memory.
var reviewing sync.Mutex

// Prepare returns the definitions that a client has sent as the cluster is to store them, or says why they are invalid. It
// normalizes their text, and leaves out an included file that no other includes.
func Prepare(sent fsm.SetSlice) (*fsm.Slice, error) {
	sent.Files = slices.Clone(sent.Files)
	for i := range sent.Files {
		sent.Files[i].Text = normalize(sent.Files[i].Text)
	}
	stored, err := sent.Checked()
	if err != nil {
		return nil, err
	}
	for _, choice := range stored.Interfaces {
		if strings.Contains(choice, ",") { // an export could not express it
			return nil, fmt.Errorf("the interface choice %.300q has a comma; give each choice by itself, and select such a topic by a pattern", choice)
		}
	}

	reviewing.Lock()
	defer reviewing.Unlock()
	files := newTree(stored.File)
	selection, err := files.compile(stored)
	if err != nil {
		return nil, err
	}
	hasOperation := func(d *definition) bool { return len(d.operations) > 0 }
	if !slices.ContainsFunc(selection.all.interfaces, hasOperation) { // as after a failed generator
		return nil, errors.New("the Slice files define no operation; add the file with the topic's interface, " +
			"or remove the definitions with floe slice remove")
	}
	stored.Files = slices.DeleteFunc(stored.Files, func(f fsm.SliceFile) bool {
		_, wasRead := files.scanned[f.Name]
		return !wasRead
	})
	return stored, nil
}

// Difference lists what a change of the definitions does. Its items are sorted, and begin with "file", "operation", "class"
// or "interface". An operation also changes with the types of its parameters, apart from classes.
type Difference struct {
	Added, Changed, Removed []string
	// Ambiguous names the operations that, from now on, have several meanings on a topic that has a choice of interfaces, or
	// on all topics if there is no choice.
	Ambiguous []string
	// AmbiguousElsewhere names those that, from now on, have several meanings only on the topics without a choice.
	AmbiguousElsewhere []string
	// AmbiguousClasses has the type ids and compact ids that, from now on, stand for several classes.
	AmbiguousClasses []string
	// DiffersInIce37 is set if the new definitions test the version of Ice, and Ice 3.7 would read them differently.
	DiffersInIce37 bool
	// Breaks is set if an event that could be converted before may now fail, or be converted differently.
	Breaks bool
}

// Compare returns the difference between two sets of definitions. Either may be nil. Definitions that do not compile, which
// only a restore can bring, count as having no operation.
func Compare(before, after *fsm.Slice) Difference {
	var d Difference
	if before.Equal(after) {
		return d
	}
	was, is := outlineOf(before), outlineOf(after)

	if c := before.ChangeTo(after); c != nil {
		for _, name := range c.Added {
			d.Added = append(d.Added, "file "+name)
		}
		for _, f := range c.Changed {
			d.Changed = append(d.Changed, "file "+f.Name)
		}
		for _, f := range c.Removed {
			d.Removed = append(d.Removed, "file "+f.Name)
		}
		d.compareChoices(c.WasInterfaces, c.Interfaces)
		d.Breaks = before != nil && !slices.Equal(c.WasInterfaces, c.Interfaces)
	}
	d.compareItems(was.operations, is.operations)
	d.compareItems(was.classes, is.classes)

	for _, name := range slices.Sorted(maps.Keys(is.ambiguous)) {
		if !was.ambiguous[name] {
			d.Ambiguous = append(d.Ambiguous, name)
			d.Breaks = d.Breaks || was.names[name]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(is.ambiguousElsewhere)) {
		if !is.ambiguous[name] && !was.ambiguous[name] && !was.ambiguousElsewhere[name] {
			d.AmbiguousElsewhere = append(d.AmbiguousElsewhere, name)
			d.Breaks = d.Breaks || was.names[name]
		}
	}
	for _, id := range slices.Sorted(maps.Keys(is.classesByID)) {
		if len(is.classesByID[id]) > 1 && len(was.classesByID[id]) < 2 {
			d.AmbiguousClasses = append(d.AmbiguousClasses, id)
			d.Breaks = d.Breaks || len(was.classesByID[id]) == 1
		}
	}

	d.DiffersInIce37 = differsInIce37(after, is)
	return d
}

// differsInIce37 reports whether Ice 3.7 makes other operations or classes of the definitions, which may be nil. An event
// does not reveal the version that its publisher was compiled with.
func differsInIce37(stored *fsm.Slice, is outline) bool {
	testsVersion := func(f fsm.SliceFile) bool { return strings.Contains(f.Text, "__ICE_VERSION__") }
	if stored == nil || !slices.ContainsFunc(stored.Files, testsVersion) {
		return false
	}

	older := fsm.Slice{Files: slices.Clone(stored.Files)}
	for i, f := range older.Files {
		if !f.Included {
			older.Files[i].Text = "#define __ICE_VERSION__ 30710\n" + f.Text
		}
	}
	was := outlineOf(&older)
	if len(was.operations) == 0 { // Ice 3.7 cannot compile them
		return false
	}

	var d Difference
	d.compareItems(was.operations, is.operations)
	d.compareItems(was.classes, is.classes)
	return d.Breaks || len(d.Added) > 0
}

func (d *Difference) compareChoices(was, is []string) {
	items := len(d.Added) + len(d.Removed)
	for _, choice := range is {
		if !slices.Contains(was, choice) {
			d.Added = append(d.Added, "interface "+choice)
		}
	}
	for _, choice := range was {
		if !slices.Contains(is, choice) {
			d.Removed = append(d.Removed, "interface "+choice)
		}
	}
	if items == len(d.Added)+len(d.Removed) && !slices.Equal(was, is) {
		d.Changed = append(d.Changed, "interface choices, in their order")
	}
}

func (d *Difference) compareItems(was, is items) {
	for _, name := range slices.Sorted(maps.Keys(is)) {
		if was[name] == nil {
			d.Added = append(d.Added, is[name].text)
		} else if !maps.Equal(was[name].meanings, is[name].meanings) {
			d.Changed = append(d.Changed, is[name].text)
			d.Breaks = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if is[name] == nil {
			d.Removed = append(d.Removed, was[name].text)
			d.Breaks = true
		}
	}
}

// Operations returns the sorted signatures of all operations of the definitions, which may be nil.
func Operations(stored *fsm.Slice) []string {
	all := outlineOf(stored).operations
	signatures := []string{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		signatures = append(signatures, strings.TrimPrefix(all[name].text, "operation "))
	}
	return signatures
}

// outline is what a comparison needs of compiled definitions.
type outline struct {
	operations, classes items
	classesByID         map[string][]*definition
	// These hold the names of operations, without their interfaces; see Difference.
	names, ambiguous, ambiguousElsewhere map[string]bool
}

// items holds operations or classes by their complete names.
type items map[string]*item

type item struct {
	text     string
	meanings map[meaning]bool // unrelated files may define one name differently
}

type meaning struct {
	digest [32]byte
	// variant is the mode of an operation, or the compact id of a class.
	variant int
}

func (all items) add(name string, m meaning, text func() string) {
	if all[name] == nil {
		all[name] = &item{text: text(), meanings: map[meaning]bool{}}
	}
	all[name].meanings[m] = true
}

func outlineOf(stored *fsm.Slice) outline {
	o := outline{operations: items{}, classes: items{}, names: map[string]bool{},
		ambiguous: map[string]bool{}, ambiguousElsewhere: map[string]bool{}}
	reviewing.Lock()
	defer reviewing.Unlock()
	selection, err := Compile(stored)
	if selection == nil || err != nil {
		return o
	}

	o.classesByID = selection.all.classes.byID
	for _, d := range selection.all.interfaces {
		for _, op := range d.operations {
			o.names[op.name] = true
			o.operations.add(op.owner+"::"+op.name, meaning{op.digest, int(op.mode)}, func() string { return "operation " + op.signature() })
		}
		if d.kind == kindClass {
			m := meaning{d.digest, -1}
			if d.compactID != nil {
				m.variant = *d.compactID
			}
			o.classes.add(d.name, m, func() string { return "class " + d.name })
		}
	}

	for _, defs := range selection.chosen {
		defs.addAmbiguous(o.ambiguous)
	}
	if len(selection.chosen) == 0 {
		selection.others.addAmbiguous(o.ambiguous)
	} else {
		selection.others.addAmbiguous(o.ambiguousElsewhere)
	}
	return o
}

// addAmbiguous adds the names of the operations that can be events, and have several meanings.
func (s *Definitions) addAmbiguous(to map[string]bool) {
	for name, distinct := range s.operations {
		if len(distinct) > 1 && !distinct[0].returns {
			to[name] = true
		}
	}
}

// maxSignature limits the parameters that a signature shows, in bytes.
const maxSignature = 500

// signature returns the operation's complete name with its input parameters, much as Slice declares them.
func (op *operation) signature() string {
	declared := slices.SortedFunc(slices.Values(op.parameters.all), func(a, b member) int { return a.position - b.position })
	var parameters []string
	size := 0
	for _, m := range declared {
		if size > maxSignature {
			parameters = append(parameters, "...")
			break
		}
		text := m.of.name + " " + m.name
		if m.tag != required {
			text = fmt.Sprintf("optional(%d) %s", m.tag, text)
		}
		parameters = append(parameters, text)
		size += len(text)
	}

	signature := fmt.Sprintf("%s::%s(%s)", op.owner, op.name, strings.Join(parameters, ", "))
	if op.mode != proto.ModeNormal {
		signature += " idempotent"
	}
	return signature
}
