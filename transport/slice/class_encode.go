package slice

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"strings"

	"floe/transport/ice/proto"
)

// object is a class instance to encode.
type object struct {
	class *definition
	given map[string]any // the members by name
}

// indirectionTable lists the instances to which the members of one slice refer. It is written after those members.
type indirectionTable struct {
	depth   int // the length of the path to the slice's own instance
	entries []tableEntry
	indexes map[*object]int // from 1
}

type tableEntry struct {
	object *object
	at     path // from the slice's own instance
}

func (t *indirectionTable) add(o *object, at path) (index int) {
	if t.indexes[o] == 0 {
		t.entries = append(t.entries, tableEntry{o, slices.Clone(at[t.depth:])})
		t.indexes[o] = len(t.entries)
	}
	return t.indexes[o]
}

func (e *encoder) classValue(declared *definition, v any) {
	switch o := e.object(declared, v); {
	case o == nil:
		e.out = append(e.out, 0)
	case !o.class.isA(declared):
		e.fail("%s does not derive from %s", o.class.name, declared.name)
	case e.table != nil:
		e.out = proto.AppendSize(e.out, e.table.add(o, e.path))
	default:
		e.instance(o)
	}
}

// object returns the instance that v defines or refers to, or nil.
func (e *encoder) object(declared *definition, v any) *object {
	if v == nil {
		return nil
	}
	fields := as[record](e, v, "an object or null")
	if id, found := fields.lookup("@ref"); found {
		if len(fields) > 1 {
			e.fail(`an object with "@ref" can have no other field`)
		}
		return e.referenced(id)
	}
	id, isShared := fields.lookup("@id")
	if isShared && e.resolves {
		return e.referenced(id)
	}
	class := e.classFor(declared, fields)
	o := &object{class, e.byName(instanceFields(class), fields)}
	if isShared {
		e.share(as[json.Number](e, id, `a number as "@id"`), o)
	}
	return o
}

func (e *encoder) share(id json.Number, o *object) {
	if e.shared[id] != nil {
		e.fail(`two instances have the "@id" %.40s`, id)
	}
	if e.shared == nil {
		e.shared = map[json.Number]*object{}
	}
	e.shared[id] = o
}

// referenced returns the instance with an id, or nil in the first pass.
func (e *encoder) referenced(v any) *object {
	id := as[json.Number](e, v, `a number as "@ref"`)
	e.hasReferences = true
	if !e.resolves {
		return nil
	}
	if e.shared[id] == nil {
		e.fail(`no instance has the "@id" %.40s`, id)
	}
	return e.shared[id]
}

// classFor returns the class that "@type" names, or else the declared one.
func (e *encoder) classFor(declared *definition, fields record) *definition {
	name := declared.name
	if v, found := fields.lookup("@type"); found {
		name = e.qualify(as[string](e, v, `a string as "@type"`))
	} else if declared == anyClass {
		e.fail(`"@type" is missing`)
	}
	if name == declared.name && !declared.forward {
		return declared
	}
	class := e.classOf(e.classes, name)
	if class == nil {
		e.fail("the class %.100q is not defined", name)
	}
	return class
}

// qualify returns the full name of a class. Modules may be left out if only one class matches.
func (e *encoder) qualify(name string) string {
	if strings.HasPrefix(name, "::") {
		return name
	}
	name = "::" + name
	if len(e.classes[name]) > 0 {
		return name
	}
	var matches []string
	for full := range e.classes {
		if strings.HasSuffix(full, name) {
			matches = append(matches, full)
		}
	}
	if len(matches) == 0 {
		return name
	}
	if len(matches) > 1 {
		slices.Sort(matches)
		e.fail(`"@type" is ambiguous: write %.300s`, strings.Join(matches, " or "))
	}
	return matches[0]
}

// instanceFields returns the fields that an instance may have in JSON. "@sliced" is accepted and ignored, because the
// members of the classes that it lists were never decoded.
func instanceFields(class *definition) members {
	all := members{{name: "@type"}, {name: "@id"}, {name: "@sliced"}}
	for ; class != nil; class = class.parent {
		all = slices.Concat(class.members, all)
	}
	for i := range all {
		all[i].position = i
	}
	return all
}

// instance writes an instance, or its marker if it was already written. It uses Ice's sliced format, which a subscriber
// can read even if it knows only a base class.
func (e *encoder) instance(o *object) {
	if marker, written := e.markers[o]; written {
		e.out = proto.AppendSize(e.out, marker)
		return
	}
	marker := len(e.markers) + 2
	e.markers[o] = marker
	e.out = append(e.out, 1)
	for class := o.class; class != nil; class = class.parent {
		e.slice(class, o.given)
	}
	e.checkSize()
}

func (e *encoder) slice(class *definition, given map[string]any) {
	flagsAt := len(e.out)
	e.out = append(e.out, 0)
	flags := hasSize | e.typeID(class)
	if class.parent == nil {
		flags |= isLast
	}
	sizeAt := len(e.out)
	e.out = proto.AppendInt32(e.out, 0)
	table := &indirectionTable{depth: len(e.path), indexes: map[*object]int{}}
	e.table = table
	if wroteOptional := e.givenMembers(class.members, given); wroteOptional {
		flags |= hasOptional
		e.out = append(e.out, endMarker)
	}
	e.table = nil
	binary.LittleEndian.PutUint32(e.out[sizeAt:], uint32(len(e.out)-sizeAt))
	if len(table.entries) > 0 {
		flags |= hasTable
		e.out = proto.AppendSize(e.out, len(table.entries))
	}
	e.out[flagsAt] = flags
	for _, entry := range table.entries {
		e.path = append(e.path, entry.at...)
		e.instance(entry.object)
		e.path = e.path[:table.depth]
	}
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
	index := len(e.typeIDs) + 1
	e.typeIDs[class.name] = index
	e.out = proto.AppendString(e.out, class.name)
	return typeIDString
}
