package slice

import (
	"slices"
	"strconv"

	"floe/transport/ice/proto"
)

// An instance is encoded as one slice for each of its classes, the most derived first. A slice starts with these flags.
const (
	typeIDString  = 1
	typeIDIndex   = 2
	typeIDCompact = 3
	typeIDMask    = 3
	hasOptional   = 1 << 2
	hasTable      = 1 << 3
	hasSize       = 1 << 4
	isLast        = 1 << 5
)

type instance struct {
	class      *definition // the most derived class that is known
	sliced     []any       // the ids of the unknown classes, whose members were skipped
	members    record
	references int
}

// reference is the use of an instance as a value of some class.
type reference struct {
	to *instance
	as *definition
}

func (d *decoder) classValue(class *definition) any {
	if d.in.Encoding() == proto.Encoding10 {
		d.fail("floe does not decode classes in encoding 1.0")
	}
	var v *instance
	switch n := d.in.Size(); {
	case n == 0:
		return nil
	case d.table == nil:
		v = d.instance(n)
	case n <= len(d.table):
		v = d.table[n-1]
	default:
		d.fail("a reference to an instance that does not exist")
	}
	v.references++
	d.references = append(d.references, reference{v, class})
	return v
}

// checkReferences runs at the end, because a cycle can refer to an instance before its class is known.
func (d *decoder) checkReferences() {
	for _, r := range d.references {
		switch {
		case r.to.class.isA(r.as):
		case len(r.to.sliced) > 0:
			d.fail("the class %.100q is not defined", r.to.sliced[0])
		default:
			d.fail("%s does not derive from %s", r.to.class.name, r.as.name)
		}
	}
}

// instance reads a new instance if marker is 1. Higher markers refer to the earlier instances, in order.
func (d *decoder) instance(marker int) *instance {
	if marker != 1 {
		if marker < 2 || marker-2 >= len(d.instances) {
			d.fail("a reference to an instance that does not exist")
		}
		return d.instances[marker-2]
	}
	v := &instance{class: anyClass}
	d.instances = append(d.instances, v)
	var class *definition // of the next slice; nil until a known class is found
	var parts []record
	for last := false; !last; {
		d.count(1)
		flags := d.in.Byte()
		id := d.typeID(flags)
		named := d.classOf(d.classes, id)
		if last = flags&isLast != 0; class == nil && named == nil {
			if flags&hasSize == 0 {
				d.fail("the class %.100q is not defined", id)
			}
			v.sliced = append(v.sliced, id)
			d.slice(flags, nil)
			continue
		}
		if class == nil {
			class, v.class = named, named
		}
		otherBase := id != "" && (named == nil || named.name != class.name)
		if otherBase || last != (class.parent == nil) {
			d.fail("the instance of %s has other base classes", v.class.name)
		}
		parts, class = append(parts, d.slice(flags, class)), class.parent
	}
	slices.Reverse(parts)
	v.members = slices.Concat(parts...)
	return v
}

// typeID returns the type id or compact id of a slice, or "" if it has none.
func (d *decoder) typeID(flags byte) (id string) {
	switch flags & typeIDMask {
	case typeIDString:
		id = d.text(d.in.String())
		d.typeIDs = append(d.typeIDs, id)
	case typeIDIndex:
		n := d.in.Size()
		if n < 1 || n > len(d.typeIDs) {
			d.fail("a reference to a type id that does not exist")
		}
		id = d.typeIDs[n-1]
	case typeIDCompact:
		id = strconv.Itoa(d.in.Size())
	}
	d.check()
	return id
}

// classOf returns the class of a type id or compact id, or nil.
func (p path) classOf(classes map[string][]*definition, id string) *definition {
	all := classes[id]
	if len(all) == 0 {
		return nil
	}
	if len(all) > 1 {
		p.fail("the class %s is ambiguous: the Slice files define it differently", id)
	}
	return all[0]
}

// slice reads the members of one class, or skips them if class is nil.
func (d *decoder) slice(flags byte, class *definition) (r record) {
	defer func(outer []*instance) { d.table = outer }(d.table)
	if d.table = nil; flags&hasSize == 0 {
		return d.sliceMembers(flags, class)
	}
	// The members refer to the table that follows them, so that is read first.
	length := int(d.in.Int32()) - 4
	atMembers := d.in
	d.in.Next(length)
	table := []*instance{}
	if flags&hasTable != 0 {
		for i := range d.in.SeqSize(1) {
			d.enter(step{index: i})
			table = append(table, d.instance(d.in.Size()))
			d.leave()
		}
	}
	if d.check(); class == nil {
		return nil
	}
	atEnd := d.in
	d.in, d.table = atMembers, table
	if r = d.sliceMembers(flags, class); d.in.Offset()-atMembers.Offset() != length {
		d.fail("the instance of %s has other members", class.name)
	}
	d.in = atEnd
	return r
}

func (d *decoder) sliceMembers(flags byte, class *definition) record {
	r := d.members(class.members, flags&hasOptional != 0)
	if flags&hasOptional != 0 && d.in.Byte() != endMarker {
		d.fail("the instance of %s has other optional members", class.name)
	}
	return r
}
