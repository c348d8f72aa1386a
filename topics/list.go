package topics

import (
	"cmp"
	"slices"
	"sync"

	"floe/topics/internal/tree"
)

// maxShortList is the length up to which a list is a plain slice, which each change copies.
const maxShortList = 32

// element is an item of a list: a link, a subscription or the id of a linking topic.
type element interface {
	// position orders the list.
	position() uint64
	// key is unique in the list.
	key() listKey
}

type listKey struct {
	id       ID
	identity Identity
}

func (id ID) position() uint64          { return uint64(id) }
func (l Link) position() uint64         { return l.Serial }
func (s Subscription) position() uint64 { return s.Serial }

func (id ID) key() listKey          { return listKey{id: id} }
func (s Subscription) key() listKey { return listKey{identity: s.Identity} }

func (l Link) key() listKey {
	if l.Remote != nil {
		return listKey{identity: l.Remote.Identity}
	}
	return listKey{id: l.To}
}

// list is an immutable list in which finding or changing one element takes logarithmic time. At most one field is set.
//
// Its larger operations are functions, because Go compiles all methods of a generic type in each package that uses a [Graph].
type list[E element] struct {
	short []E
	long  *longList[E]
}

// longList has two forms: the slice that readers of a [Topic] get, and the trees that changes work on. It starts with
// one, and derives the other on first use. So a run of changes builds no slice, and a restore builds no trees.
type longList[E element] struct {
	length int
	slice  func() []E
	trees  func() listTrees
	last   *edit
}

// listTrees holds the trees of a longList[E], which are copied together.
type listTrees struct {
	byPosition index[uint64, any] // each value is a *E
	byKey      tree.Tree[*keyed]
}

// newListTrees is neither generic nor inlined, so that only this package compiles the trees.
//
//go:noinline
func newListTrees() listTrees {
	return listTrees{newIndex[uint64, any](), tree.New((*keyed).less)}
}

type keyed struct {
	listKey
	position uint64
}

func (a *keyed) less(b *keyed) bool {
	if a.id != b.id {
		return a.id < b.id
	}
	return cmp.Or(cmp.Compare(a.identity.Name, b.identity.Name), cmp.Compare(a.identity.Category, b.identity.Category)) < 0
}

// edit is an entry in the journal of a long list, which lets two versions be compared without reading all elements.
// The first entry stands for no change.
type edit struct {
	position uint64
	previous *edit
	count    int // of the entries before this one
}

// newList returns a list that retains elements.
func newList[E element](elements []E) list[E] {
	if len(elements) <= maxShortList || !ascending(elements) { // only the caller of Restore can break the order
		return list[E]{short: elements}
	}
	return list[E]{long: &longList[E]{
		length: len(elements), last: new(edit),
		slice: func() []E { return elements },
		trees: sync.OnceValue(func() listTrees {
			t := newListTrees()
			for _, e := range elements {
				t.byPosition.set(e.position(), &e)
				t.byKey.ReplaceOrInsert(&keyed{e.key(), e.position()})
			}
			return t
		}),
	}}
}

func ascending[E element](elements []E) bool {
	for i := 1; i < len(elements); i++ {
		if elements[i-1].position() >= elements[i].position() {
			return false
		}
	}
	return true
}

func (l list[E]) len() int {
	if l.long != nil {
		return l.long.length
	}
	return len(l.short)
}

// all returns the elements in order. Do not modify them.
func (l list[E]) all() []E {
	if l.long != nil {
		return l.long.slice()
	}
	return l.short
}

// find returns the element with that key, or nil.
func (l list[E]) find(key listKey) *E {
	if l.long != nil {
		t := l.long.trees()
		if k, found := t.byKey.Get(&keyed{listKey: key}); found {
			return t.byPosition.get(k.position).(*E)
		}
	}
	for i := range l.short {
		if l.short[i].key() == key {
			return &l.short[i]
		}
	}
	return nil
}

// replaceIn returns the list without was and with is. Either may be nil; if neither is, they have the same position.
func replaceIn[E element](l list[E], by *editor, was, is *E) list[E] {
	if l.long != nil {
		return list[E]{long: replaceInLong(l.long, by, was, is)}
	}
	next := append(make([]E, 0, len(l.short)+1), l.short...)
	if was != nil {
		key := (*was).key()
		next = slices.DeleteFunc(next, func(e E) bool { return e.key() == key })
	}
	if is != nil {
		at := len(next)
		for at > 0 && next[at-1].position() > (*is).position() {
			at--
		}
		next = slices.Insert(next, at, *is)
	}
	return newList(slices.Clip(next))
}

func replaceInLong[E element](l *longList[E], by *editor, was, is *E) *longList[E] {
	t, position := l.trees(), (*cmp.Or(was, is)).position()
	if !by.owns(t.byPosition.owner) {
		t.byKey = t.byKey.Copy()
	}
	if was == nil || is == nil || (*was).key() != (*is).key() {
		if was != nil {
			t.byKey.Delete(&keyed{listKey: (*was).key()})
		}
		if is != nil {
			t.byKey.ReplaceOrInsert(&keyed{(*is).key(), position})
		}
	}
	if is != nil {
		t.byPosition = t.byPosition.with(by, position, is)
	} else {
		t.byPosition = t.byPosition.without(by, position)
	}
	length := t.byPosition.len()
	last := &edit{position, l.last, l.last.count + 1}
	if last.count > length { // a longer journal would be slower to read than the list
		last = new(edit)
	}
	return &longList[E]{
		length: length, last: last,
		trees: func() listTrees { return t },
		slice: sync.OnceValue(func() []E {
			all := make([]E, 0, length)
			for e := range t.byPosition.from(0) {
				all = append(all, *e.(*E))
			}
			return all
		}),
	}
}

// changedSince returns the elements of old and of l, in order. It may leave out those that are the same in both.
func changedSince[E element](l, old list[E]) (was, is []E) {
	if l.long == nil || old.long == nil {
		return old.all(), l.all()
	}
	var edited []uint64
	for e := l.long.last; e != old.long.last; e = e.previous {
		if e.previous == nil {
			return old.all(), l.all()
		}
		edited = append(edited, e.position)
	}
	slices.Sort(edited)
	edited = slices.Compact(edited)
	return elementsAt(old.long, edited), elementsAt(l.long, edited)
}

func elementsAt[E element](l *longList[E], positions []uint64) (found []E) {
	for _, p := range positions {
		if e, exists := l.trees().byPosition.get(p).(*E); exists {
			found = append(found, *e)
		}
	}
	return found
}
