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
	digest  [sha256.Size]byte
	forward bool // declared, but not yet defined

	key, element *definition
	members      members
	parent       *definition   // of a class; nil if it has none
	bases        []*definition // all that a class or an interface extends or implements
	operations   []*operation
	compactID    *int // of a class; nil if it has none

	enumerators map[int]string
	ordinals    map[string]int
	maxOrdinal  int

	value any // of a constant, in the form that parseJSON returns
}

// member is a data member or a parameter.
type member struct {
	name     string
	of       *definition
	tag      int // required, unless the member is optional
	position int // in the declaration
	fallback any // the default value, or nil
}

const required = -1

// members are in the order of the encoding: the required ones as declared, and then the optional ones by tag.
type members []member

func (ms members) sort() {
	slices.SortStableFunc(ms, func(a, b member) int { return cmp.Compare(a.tag, b.tag) })
}

func (ms members) digest() [sha256.Size]byte {
	var b []byte
	for _, m := range ms {
		b = fmt.Appendf(b, "%s %d %q %#v;", m.name, m.tag, m.of.identity(), m.fallback)
	}
	return sha256.Sum256(b)
}

type operation struct {
	name, owner string
	at          token
	mode        byte
	parameters  members
	digest      [sha256.Size]byte // of the parameters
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

// seal computes the digest of a complete definition.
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

// scalarKey reports whether the keys of a dictionary can be the keys of a JSON object.
func (d *definition) scalarKey() bool {
	return slices.Contains([]kind{kindBool, kindInteger, kindString, kindEnum}, d.key.kind)
}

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
