package topics

// editor identifies one call of [Graph.Edit]. The tree nodes that it has copied are not shared yet, so it modifies them
// in place. It has a size, so that each has its own address.
type editor struct{ _ byte }

// owns reports whether e may modify a node of the given owner. Outside an edit, e is nil and owns nothing.
func (e *editor) owns(owner *editor) bool { return e != nil && e == owner }

// Edit makes a run of changes, and copies each tree node at most once. change gets a draft of g, and returns the
// result of its last change. Each change invalidates the draft to which it is applied, and any iteration over it.
// g stays as it is.
func (g *Graph) Edit(change func(draft *Graph) *Graph) *Graph {
	if g.editor != nil {
		return change(g)
	}
	draft := new(*g)
	draft.editor = new(editor)
	next := change(draft)
	if next == draft {
		return g
	}
	next.editor = nil
	return next
}

// Compare calls differs with the id of each topic that is not the same in old and in g. It may repeat an id, and may
// add one unchanged topic for each that was destroyed. If g derives from old, the cost follows the number of changes.
func (g *Graph) Compare(old *Graph, differs func(ID)) { g.byID.compare(old.byID, differs) }
