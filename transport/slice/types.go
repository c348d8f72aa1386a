package slice

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
)

type kind int

const (
	kindBool kind = iota
	kindInteger
	kindFloat
	kindString
	kindEnum
	kindStruct
	kindSequence
	kindDictionary
	kindProxy
	kindClass
	kindInterface
	kindException
	kindConstant
)

// definition is a type or a constant.
type definition struct {
	kind kind
	name string // with its modules, as in ::Demo::Reading
	size int    // of an encoded value; 0 if it varies
	// digest is equal for types whose values are encoded and shown alike.
	digest        [sha256.Size]byte
	forward       bool // declared, but not yet defined
	containsClass bool // in a member or an element, at any depth

	key, element *definition
	entry        *definition // of a dictionary: a struct with a key and a value
	members      members
	parent       *definition   // of a class; nil if it has none
	bases        []*definition // all that a class or an interface extends or implements
	operations   []*operation
	compactID    *int // of a class; nil if it has none

	enumerators map[int]string
	ordinals    map[string]int
	maxOrdinal  int

	value any // of a constant: a bool, a string or a json.Number
}

// member is a data member or a parameter.
type member struct {
	name      string
	of        *definition
	tag       int    // required, unless the member is optional
	position  int    // in the declaration
	fallback  []byte // the encoding of the default value, or nil
	jsonLabel string // ,"name":
}

const required = -1

// members holds the data members of a type, or the parameters of an operation.
type members struct {
	all              []member       // in the order of the encoding: the required ones as declared, then the optional ones by tag
	required         int            // how many
	optionalDefaults []int          // the indexes of the optional members that have a default
	indexes          map[string]int // by name; nil if there are so few that a search is faster
}

// newMembers takes members in the order of their declaration.
func newMembers(all []member) members {
	for i := range all {
		all[i].position = i
		all[i].jsonLabel = `,"` + all[i].name + `":`
	}
	slices.SortStableFunc(all, func(a, b member) int { return cmp.Compare(a.tag, b.tag) })

	ms := members{all: all}
	for i, m := range all {
		if m.tag == required {
			ms.required++
		} else if m.fallback != nil {
			ms.optionalDefaults = append(ms.optionalDefaults, i)
		}
	}

	const few = 8
	if len(all) > few {
		ms.indexes = make(map[string]int, len(all))
		for i, m := range all {
			ms.indexes[m.name] = i
		}
	}
	return ms
}

// find returns the index of a member.
func (ms *members) find(name []byte) (index int, ok bool) {
	if ms.indexes != nil {
		index, ok = ms.indexes[string(name)]
		return index, ok
	}
	for i := range ms.all {
		if ms.all[i].name == string(name) {
			return i, true
		}
	}
	return 0, false
}

// findInherited returns the index of a member among those of a class and its bases, in the order of the encoding.
func (d *definition) findInherited(name []byte) (index int, ok bool) {
	for before := 0; d != nil; d = d.parent {
		if i, ok := d.members.find(name); ok {
			return before + i, true
		}
		before += len(d.members.all)
	}
	return 0, false
}

// names returns the names in the order of their declaration.
func (ms *members) names() []string {
	names := make([]string, len(ms.all))
	for _, m := range ms.all {
		names[m.position] = m.name
	}
	return names
}

func (ms *members) digest() [sha256.Size]byte {
	var b []byte
	for _, m := range ms.all {
		b = fmt.Appendf(b, "%s %d %q %x;", m.name, m.tag, m.of.identity(), m.fallback)
	}
	return sha256.Sum256(b)
}

type operation struct {
	name, owner string
	at          token
	mode        byte
	parameters  members
	digest      [sha256.Size]byte // of the parameters
	returns     bool              // a value or an output parameter
}

var (
	anyClass  = &definition{kind: kindClass, name: "::Ice::Object"}
	proxyType = basic(kindProxy, "proxy", 0)
	byteType  = basic(kindInteger, "byte", 1)
	builtins  = map[string]*definition{
		"bool": basic(kindBool, "bool", 1), "byte": byteType, "short": basic(kindInteger, "short", 2),
		"int": basic(kindInteger, "int", 4), "long": basic(kindInteger, "long", 8),
		"float": basic(kindFloat, "float", 4), "double": basic(kindFloat, "double", 8),
		"string": basic(kindString, "string", 0), "Object": anyClass, "Value": anyClass, "LocalObject": anyClass,
	}
)

func basic(k kind, name string, size int) *definition {
	d := &definition{kind: k, name: name, size: size}
	d.seal()
	return d
}

// seal computes what follows from a complete definition.
func (d *definition) seal() {
	b := fmt.Appendf(nil, "%d %d %q %q %x %v", d.kind, d.size, d.key.identity(), d.element.identity(),
		d.members.digest(), d.enumerators)
	if d.kind == kindClass {
		b = append(b, d.name...)
	}
	if d.parent != nil {
		b = append(b, d.parent.digest[:]...)
	}
	d.digest = sha256.Sum256(b)
	d.containsClass = d.element.usesClass() || d.members.useClass()
}

// usesClass reports whether a value of the type, which may be nil, can have a class instance.
func (d *definition) usesClass() bool { return d != nil && (d.kind == kindClass || d.containsClass) }

func (ms *members) useClass() bool {
	return slices.ContainsFunc(ms.all[:ms.required], func(m member) bool { return m.of.usesClass() })
}

// identity stands for a type in the digest of another. A class has only its name there, because it may be recursive.
func (d *definition) identity() string {
	switch {
	case d == nil:
		return ""
	case d.kind == kindClass:
		return d.name
	}
	return string(d.digest[:])
}

// isA reports whether a class is, or derives from, another. It compares names, because the two may be from different files.
func (d *definition) isA(class *definition) bool {
	for ; d != nil; d = d.parent {
		if d.name == class.name {
			return true
		}
	}
	return class == anyClass
}

// isScalar reports whether a constant or a default value can have this type.
func (d *definition) isScalar() bool {
	return d.kind == kindBool || d.kind == kindInteger || d.kind == kindFloat || d.kind == kindString || d.kind == kindEnum
}

// scalarKey reports whether the keys of a dictionary can be the keys of a JSON object.
func (d *definition) scalarKey() bool { return d.key.isScalar() && d.key.kind != kindFloat }

// The first byte of an optional value holds its tag and one of these formats. The formats 0 to 3 are for values of 1, 2,
// 4 and 8 bytes.
const (
	formatSize  = 4 // the value is a size
	formatVSize = 5 // a size gives the length
	formatFSize = 6 // an int gives the length
	formatClass = 7

	longTag   = 30   // in place of this tag or a higher one, which then follows as a size
	endMarker = 0xff // follows the optional members of a class
)

// optionalFormat returns the format of an optional value of this type, and whether a length precedes its usual encoding.
func (d *definition) optionalFormat() (format byte, prefixed bool) {
	fixed := d.size > 0
	switch d.kind {
	case kindBool, kindInteger, kindFloat:
		return byte(slices.Index([]int{1, 2, 4, 8}, d.size)), false
	case kindEnum:
		return formatSize, false
	case kindString:
		return formatVSize, false
	case kindClass:
		return formatClass, false
	case kindSequence:
		if d.element.size == 1 {
			return formatVSize, false
		}
		fixed = d.element.size > 0
	case kindDictionary:
		fixed = d.key.size > 0 && d.element.size > 0
	}
	if fixed {
		return formatVSize, true
	}
	return formatFSize, true
}
