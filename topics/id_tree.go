package topics

// idBase is the number of children of an idTree.
const idBase = 8

// idTree is an immutable map from ids to records; nil is the empty map. It is a digital search tree: each node holds one
// record, somewhere on the path that the digits of its id select, lowest digit first. Nodes are never rebalanced, so a
// change copies one short path, and two versions can be compared without visiting the nodes that they share.
type idTree struct {
	id       ID
	record   *record
	owner    *editor
	children [idBase]*idTree
}

func (n *idTree) get(id ID) *record {
	for path := id; n != nil; n, path = n.children[path%idBase], path/idBase {
		if n.id == id {
			return n.record
		}
	}
	return nil
}

// own replaces the node in slot by a copy, unless the editor may modify it.
func own(by *editor, slot **idTree) *idTree {
	if !by.owns((*slot).owner) {
		*slot = new(**slot)
		(*slot).owner = by
	}
	return *slot
}

// ownPath makes the path from slot to id modifiable, and returns the slot of id. That holds nil if id is absent.
func ownPath(by *editor, slot **idTree, id ID) **idTree {
	for path := id; *slot != nil && own(by, slot).id != id; path /= idBase {
		slot = &(*slot).children[path%idBase]
	}
	return slot
}

func (n *idTree) with(by *editor, r *record) *idTree {
	slot := ownPath(by, &n, r.short.ID)
	if *slot == nil {
		*slot = &idTree{id: r.short.ID, owner: by}
	}
	(*slot).record = r
	return n
}

// without removes id, which must be present. Any leaf below its node can take its place.
func (n *idTree) without(by *editor, id ID) *idTree {
	slot := ownPath(by, &n, id)
	emptied := *slot
	for below := emptied.firstChild(); below != nil; below = own(by, below).firstChild() {
		slot = below
	}
	emptied.id, emptied.record = (*slot).id, (*slot).record
	*slot = nil
	return n
}

func (n *idTree) firstChild() **idTree {
	for i, child := range n.children {
		if child != nil {
			return &n.children[i]
		}
	}
	return nil
}

// compare calls differs with the ids of the records that are not at the same place in both trees.
func (n *idTree) compare(old *idTree, differs func(ID)) {
	if n == old {
		return
	}
	var a, b idTree
	if old != nil {
		a = *old
	}
	if n != nil {
		b = *n
	}
	if old != nil && a.record != b.record {
		differs(a.id)
	}
	if n != nil && a.id != b.id {
		differs(b.id)
	}
	for i, child := range b.children {
		child.compare(a.children[i], differs)
	}
}
