package slice

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"floe/transport/ice/proto"
)

// graph is what the encoder knows of the class instances in an event.
type graph struct {
	shared     map[string]*sharedObject // by "@id", as it is written
	unresolved bool                     // the first pass has met a reference before its instance
	secondPass bool                     // shared is complete
	named      map[string][]byte        // the type ids for the values of "@type" that lack modules

	instances int            // written so far
	typeIDs   map[string]int // the index of each type id written so far
	slices    int32          // begun so far

	// entries holds the indirection tables of the open slices. A table lists the instances to which the members of its
	// slice refer, and is written after those members.
	entries    list[object]
	inSlice    bool // the members of a slice are being written
	tableStart int  // of that slice, in entries
}

// object is a class instance to encode.
type object struct {
	class  *definition
	shared *sharedObject // nil if it has no "@id"
	at     ref
	depth  int32 // of the value that leads to it
}

// sharedObject is an instance with an "@id".
type sharedObject struct {
	class  *definition
	at     ref
	marker int32 // that refers to it; 0 until it is written
	slice  int32 // the last slice whose table lists it
	index  int32 // in that table, from 1
}

func (g *graph) reset() {
	g.shared = nil
	g.named = nil
	g.unresolved = false
	g.secondPass = false
	g.instances = 0
	g.slices = 0
	g.inSlice = false
	g.entries.truncate(0)
	clear(g.typeIDs)
}

func (g *graph) startSecondPass() {
	g.secondPass = true
	g.instances = 0
	clear(g.typeIDs)
	for _, s := range g.shared {
		s.marker = 0
	}
}

func (e *encoder) classValue(v ref, declared *definition) {
	switch o := e.object(v, declared); {
	case o.class == nil:
		e.out = append(e.out, 0)
	case !o.class.isA(declared):
		e.fail(v, "%s does not derive from %s", o.class.name, declared.name)
	case e.inSlice:
		e.out = proto.AppendSize(e.out, e.tableIndex(o))
	default:
		e.instance(o)
	}
}

// tableIndex returns the index of an instance in the table of the current slice, and adds it if necessary.
func (e *encoder) tableIndex(o object) int {
	if o.shared != nil && o.shared.slice == e.slices {
		return int(o.shared.index)
	}

	e.entries.push(o)
	index := e.entries.len - e.tableStart
	if o.shared != nil {
		o.shared.slice = e.slices
		o.shared.index = int32(index)
	}
	return index
}

// annotations are the values of the fields of an instance that are not members. An absent one is 0.
type annotations struct{ class, id, ref, sliced ref }

func (e *encoder) annotationsOf(v ref) (a annotations) {
	for name, value := range e.doc.fields(v) {
		if first := e.doc.text[e.doc.nodes[name].start+1]; first != '@' && first != '\\' {
			continue
		}

		found := a.field(e.string(name))
		if found == nil {
			continue
		}
		if *found != 0 {
			e.givenTwice(v, name)
		}
		*found = value
	}
	return a
}

// field returns the annotation of a name, or nil.
func (a *annotations) field(name []byte) *ref {
	switch string(name) {
	case "@type":
		return &a.class
	case "@id":
		return &a.id
	case "@ref":
		return &a.ref
	case "@sliced":
		return &a.sliced
	}
	return nil
}

// object returns the instance that v defines or refers to. It has no class if v is null, or a reference that the first
// pass cannot resolve.
func (e *encoder) object(v ref, declared *definition) object {
	if e.doc.form(v) == formNull {
		return object{}
	}
	e.expect(v, formObject, "an object or null")

	a := e.annotationsOf(v)
	if a.ref != 0 {
		if e.doc.length(v) > 1 {
			e.fail(v, `an object with "@ref" can have no other field`)
		}
		return e.referenced(v, e.idOf(v, a.ref, `a number as "@ref"`))
	}

	o := object{class: e.classFor(v, a.class, declared), at: v, depth: int32(e.depth)}
	if a.sliced != 0 && e.dialect == forPrograms {
		e.fail(v, `"@sliced" lists classes whose members are missing; remove it to publish an instance of %s`, o.class.name)
	}
	if a.id != 0 {
		o.shared = e.share(o, e.idOf(v, a.id, `a number as "@id"`))
	}
	return o
}

// annotation returns the value of an annotation, which must have the form that want describes.
func (e *encoder) annotation(object, v ref, form byte, want string) []byte {
	in := e.read(v)
	if in.form != form {
		in.at = object
		e.unexpected(in, want)
	}
	return in.text
}

func (e *encoder) idOf(object, v ref, want string) []byte {
	return e.annotation(object, v, formNumber, want)
}

func (e *encoder) share(o object, id []byte) *sharedObject {
	s := e.shared[string(id)]
	if s == nil {
		if e.shared == nil {
			e.shared = map[string]*sharedObject{}
		}
		s = &sharedObject{class: o.class, at: o.at}
		e.shared[string(id)] = s
	}
	if s.at != o.at {
		e.fail(o.at, `two instances have the "@id" %.40s`, id)
	}
	return s
}

func (e *encoder) referenced(v ref, id []byte) object {
	s := e.shared[string(id)]
	if s != nil {
		return object{class: s.class, shared: s, at: s.at, depth: int32(e.depth)}
	}
	if e.secondPass {
		e.fail(v, `no instance has the "@id" %.40s`, id)
	}
	e.unresolved = true
	return object{}
}

// classFor returns the class that the "@type" of an object names, or else the declared one.
func (e *encoder) classFor(object, typeName ref, declared *definition) *definition {
	if typeName == 0 {
		if declared == anyClass {
			e.fail(object, `"@type" is missing`)
		}
		if !declared.forward {
			return declared
		}
		return e.classOf(object, []byte(declared.name), declared)
	}

	name := e.annotation(object, typeName, formString, `a string as "@type"`)
	if !bytes.HasPrefix(name, []byte("::")) {
		name = e.qualify(object, name)
	}
	return e.classOf(object, name, declared)
}

// qualify returns the type id for a name that may lack modules. It searches once for each name in an event.
func (e *encoder) qualify(object ref, name []byte) []byte {
	id, found := e.named[string(name)]
	if found {
		return id
	}

	full, err := e.classes.qualify(string(name))
	if err != nil {
		e.fail(object, "%v", err)
	}
	if e.named == nil {
		e.named = map[string][]byte{}
	}
	id = []byte(full)
	e.named[string(name)] = id
	return id
}

func (e *encoder) classOf(object ref, id []byte, declared *definition) *definition {
	if string(id) == declared.name && !declared.forward {
		return declared
	}

	class, err := e.classes.find(id)
	if err != nil {
		e.fail(object, "%v", err)
	}
	if class == nil {
		e.fail(object, "the class %.100q is not defined", id)
	}
	return class
}

// instance writes an instance, or its marker if it was already written. It uses Ice's sliced format, which a subscriber
// can read even if it knows only a base class.
func (e *encoder) instance(o object) {
	if o.shared != nil && o.shared.marker != 0 {
		e.out = proto.AppendSize(e.out, int(o.shared.marker))
		return
	}
	if o.shared != nil {
		o.shared.marker = int32(e.instances + 2)
	}
	e.instances++
	e.out = append(e.out, 1)

	outer, depth := len(e.given), e.depth
	e.depth = int(o.depth)
	e.gather(o)
	given, first := e.sortGiven(o.at, outer), 0
	for class := o.class; class != nil; class = class.parent {
		given = e.slice(o.at, class, first, given)
		first += len(class.members.all)
	}
	e.given = e.given[:outer]
	e.depth = depth

	e.checkSize(o.at)
}

// gather adds the members that an instance gives to the stack.
func (e *encoder) gather(o object) {
	for nameAt, value := range e.doc.fields(o.at) {
		name := e.string(nameAt)
		if slot, ok := o.class.findInherited(name); ok {
			e.given = pushDoubling(e.given, field{int32(slot), value})
		} else if new(annotations).field(name) == nil {
			e.fail(o.at, "unknown name %.100q; expected {%.300s}", name, strings.Join(e.fieldNames(o.class), ", "))
		}
	}
}

// fieldNames returns the fields that an instance may have. For people, "@sliced" is accepted and ignored, because the
// members of the classes that it lists were never decoded.
func (e *encoder) fieldNames(class *definition) []string {
	names := []string{"@type", "@id"}
	if e.dialect == forPeople {
		names = append(names, "@sliced")
	}
	for ; class != nil; class = class.parent {
		names = slices.Concat(class.members.names(), names)
	}
	return names
}

// slice writes the members of one class, as [encoder.members] does, and then the instances to which they refer.
func (e *encoder) slice(object ref, class *definition, first int, given []field) (rest []field) {
	flagsAt := len(e.out)
	e.out = append(e.out, 0)
	flags := hasSize | e.typeID(class)
	if class.parent == nil {
		flags |= isLast
	}
	sizeAt := len(e.out)
	e.out = proto.AppendInt32(e.out, 0)

	tableStart := e.entries.len
	e.slices++
	e.inSlice = true
	e.tableStart = tableStart
	rest, wroteOptional := e.members(object, &class.members, first, given)
	e.inSlice = false
	if wroteOptional {
		flags |= hasOptional
		e.out = append(e.out, endMarker)
	}
	binary.LittleEndian.PutUint32(e.out[sizeAt:], uint32(len(e.out)-sizeAt))

	if tableEnd := e.entries.len; tableEnd > tableStart {
		flags |= hasTable
		e.out = proto.AppendSize(e.out, tableEnd-tableStart)
		for i := tableStart; i < tableEnd; i++ {
			e.instance(*e.entries.at(i))
		}
		e.entries.truncate(tableStart)
	}
	e.out[flagsAt] = flags
	return rest
}

// typeID writes the id of a class, and returns the flags for its form.
func (e *encoder) typeID(class *definition) byte {
	if class.compactID != nil {
		e.out = proto.AppendSize(e.out, *class.compactID)
		return typeIDCompact
	}
	if index, written := e.typeIDs[class.name]; written {
		e.out = proto.AppendSize(e.out, index)
		return typeIDIndex
	}

	if e.typeIDs == nil {
		e.typeIDs = map[string]int{}
	}
	index := len(e.typeIDs) + 1
	e.typeIDs[class.name] = index
	e.out = proto.AppendString(e.out, class.name)
	return typeIDString
}
