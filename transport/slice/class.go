package slice

import (
	"sort"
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

// instance is where a class instance is encoded, and what is known of it.
type instance struct {
	class      *definition // the most derived class that is known; nil until that is found
	start, end int32       // of its slices, with the instances that they contain
	id         int32       // its "@id", once that is printed
	references uint8       // counts up to 2
	sliced     bool        // its first slices are of unknown classes
	printed    bool
}

// table is a range of decoder.tables. A slice with a size has one, which may be empty. Otherwise instances are inline.
type table struct {
	present    bool
	start, end int32
}

// reference is the use of an instance as a value of some class.
type reference struct {
	to *instance
	as *definition
}

// typeID is the type id or compact id of a slice. The zero value stands for a slice without one.
type typeID struct {
	class  *definition // nil if it is unknown
	offset int32       // of the string or the number
	form   byte        // typeIDString or typeIDCompact
}

func (d *decoder) classValue(class *definition) {
	if d.in.Encoding() == proto.Encoding10 {
		d.path.failWith(ErrClassEncoding)
	}
	v := d.instanceOrNull()
	if v == nil || d.checked {
		return
	}

	v.references = min(v.references+1, 2)
	switch r := (reference{v, class}); {
	case v.class == nil: // the table of an unknown slice leads back to its own instance
		if d.early == nil {
			d.early = map[reference]bool{}
		}
		d.early[r] = true
	case d.wrong.to == nil && !v.class.isA(class):
		d.wrong = r
	}
}

// checkReferences runs at the end, when the class of each instance is known.
func (d *decoder) checkReferences() {
	if d.wrong.to != nil {
		d.checkReference(d.wrong)
	}
	if d.early != nil {
		for r := range d.early {
			d.checkReference(r)
		}
	}
}

func (d *decoder) checkReference(r reference) {
	switch {
	case r.to.class.isA(r.as):
	case r.to.sliced:
		d.in.MoveTo(int(r.to.start))
		d.path.fail("the class %.100q is not defined", d.nameOf(d.typeID(d.in.Byte())))
	default:
		d.path.fail("%s does not derive from %s", r.to.class.name, r.as.name)
	}
}

// instanceOrNull reads a value of a class.
func (d *decoder) instanceOrNull() *instance {
	switch n := d.in.Size(); {
	case n == 0:
		return nil
	case !d.table.present:
		return d.instances.at(d.instance(n))
	case n <= int(d.table.end-d.table.start):
		return d.instances.at(int(*d.tables.at(int(d.table.start) + n - 1)))
	}
	d.path.fail("a reference to an instance that does not exist")
	return nil
}

// instance returns the index of an instance. It reads a new one if marker is 1. Higher markers refer to the earlier
// instances, in order.
func (d *decoder) instance(marker int) (index int) {
	if marker != 1 {
		if marker < 2 || marker-2 >= d.instances.len {
			d.path.fail("a reference to an instance that does not exist")
		}
		return marker - 2
	}

	start := int32(d.in.Offset())
	if d.checked { // jump, so that no byte is read again for each instance around it
		index = sort.Search(d.instances.len, func(i int) bool { return d.instances.at(i).start >= start })
		d.in.MoveTo(int(d.instances.at(index).end))
		return index
	}

	index = d.instances.len
	v := d.instances.push(instance{start: start})
	d.checkSlices(v)
	v.end = int32(d.in.Offset())
	return index
}

func (d *decoder) checkSlices(v *instance) {
	var class *definition // of the next slice; nil until a known class is found
	for last := false; !last; {
		d.count(1)
		flags := d.in.Byte()
		id := d.typeID(flags)
		last = flags&isLast != 0

		if class == nil && id.class == nil {
			if flags&hasSize == 0 || d.dialect == forPrograms {
				d.path.fail("the class %.100q is not defined", d.nameOf(id))
			}
			v.sliced = true
			d.checkSlice(flags, nil)
			continue
		}

		if class == nil {
			class, v.class = id.class, id.class
		}
		otherBase := id.form != 0 && (id.class == nil || id.class.name != class.name)
		if otherBase || last != (class.parent == nil) {
			d.path.fail("the instance of %s has other base classes", v.class.name)
		}
		d.checkSlice(flags, class)
		class = class.parent
	}

	if v.class == nil {
		v.class = anyClass
	}
}

// typeID reads the id of a slice.
func (d *decoder) typeID(flags byte) (id typeID) {
	offset := int32(d.in.Offset())
	switch flags & typeIDMask {
	case typeIDString:
		if name := d.in.Bytes(); len(name) > 0 {
			id = typeID{d.classOf(name), offset, typeIDString}
		}
		if !d.checked {
			d.typeIDs.push(id)
		}
	case typeIDIndex:
		n := d.in.Size()
		if n < 1 || n > d.typeIDs.len {
			d.path.fail("a reference to a type id that does not exist")
		}
		id = *d.typeIDs.at(n - 1)
	case typeIDCompact:
		var decimal [10]byte
		n := d.in.Size()
		d.check()
		id = typeID{d.classOf(strconv.AppendInt(decimal[:0], int64(n), 10)), offset, typeIDCompact}
	}
	d.check()
	return id
}

// skipTypeID passes the id of a slice that has been checked.
func (d *decoder) skipTypeID(flags byte) {
	switch flags & typeIDMask {
	case typeIDString:
		d.in.Bytes()
	case typeIDIndex, typeIDCompact:
		d.in.Size()
	}
}

// classOf returns the class of a type id or compact id, or nil.
func (d *decoder) classOf(id []byte) *definition {
	class, err := d.classes.find(id)
	if err != nil {
		d.path.failWith(err)
	}
	if class == nil {
		d.checkText(id)
	}
	return class
}

// nameOf returns a type id, or a compact id in decimal.
func (d *decoder) nameOf(id typeID) []byte {
	in := proto.NewDecoder(d.encaps[id.offset:], proto.Encoding11)
	switch id.form {
	case typeIDString:
		return in.Bytes()
	case typeIDCompact:
		return strconv.AppendInt(nil, int64(in.Size()), 10)
	}
	return nil
}

// checkSlice reads the members of one class, or skips them if class is nil.
func (d *decoder) checkSlice(flags byte, class *definition) {
	outer, entries := d.table, d.tables.len
	if flags&hasSize == 0 {
		d.table = table{}
		d.sliceMembers(flags, class)
	} else if members, table := d.sizedSlice(flags); class != nil {
		end := d.in.Offset()
		d.in.MoveTo(int(members.start))
		d.table = table
		d.sliceMembers(flags, class)
		if d.in.Offset() != int(members.end) {
			d.path.fail("the instance of %s has other members", class.name)
		}
		d.in.MoveTo(end)
	}
	d.table = outer
	d.tables.truncate(entries)
}

// sizedSlice passes the members of a slice with a size, and reads the table that follows them, to which they refer.
func (d *decoder) sizedSlice(flags byte) (members span, t table) {
	length := int(d.in.Int32()) - 4
	members.start = int32(d.in.Offset())
	d.in.Next(length)
	members.end = int32(d.in.Offset())

	t = table{present: true, start: int32(d.tables.len)}
	if flags&hasTable != 0 {
		for i := range d.in.SeqSize(1) {
			d.enter(step{index: i})
			d.tables.push(int32(d.instance(d.in.Size())))
			d.leave()
		}
	}
	d.check()
	t.end = int32(d.tables.len)
	return members, t
}

func (d *decoder) sliceMembers(flags byte, class *definition) {
	d.members(&class.members, flags&hasOptional != 0, nil)
	if flags&hasOptional != 0 && d.in.Byte() != endMarker {
		d.path.fail("the instance of %s has other optional members", class.name)
	}
}
