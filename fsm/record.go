package fsm

import (
	"slices"

	"floe/routing"
)

// touched lists the route keys and MEIDs that an op may have changed, in the loaded and in the derived routes.
type touched struct {
	loaded, derived routing.Changes
}

func (*touched) touch(to *routing.Changes, c routing.Changes) {
	if to.Empty() { // usually there is only one change, which may be too large to copy
		*to = c
		return
	}
	to.Routes = slices.Concat(to.Routes, c.Routes)
	to.MEIDs = slices.Concat(to.MEIDs, c.MEIDs)
}

// withHistory returns v with the command added to its history. before is the view to which the command was applied.
func (v View) withHistory(before *View, c Command, index uint64, t touched) View {
	if v.Version < Version3 {
		return v
	}
	if before.Version < Version3 || c.Op.Kind() == KindCommitRestore {
		v.History = History{floor: index - 1} // earlier changes are unknown
	}
	op := withoutToken(c.Op)
	if spec := op.Kind().spec(); spec.origin != OriginClient && !spec.history {
		return v
	}
	change := ChangeOf(op)
	change.Index, change.Time, change.From = index, c.Time, c.From
	e := effect{change: change, before: before, after: &v, budget: maxChange}
	e.graph(op)
	e.routes(before.Routes.Loaded, v.Routes.Loaded, t.loaded, false)
	e.routes(before.Routes.derived(), v.Routes.derived(), t.derived, true)
	if !e.isNoOp(op) {
		v.History = v.History.with(change)
	}
	return v
}

// ChangeOf returns the part of an op's history entry that does not depend on
// the state: its kind and subject, but none of its effects.
func ChangeOf(op Op) *Change {
	spec := op.Kind().spec()
	c := &Change{Kind: op.Kind(), ByNode: spec.origin != OriginClient, Was: revertedTo(op)}
	c.Cut = op.Kind() == KindCommitRestore
	if spec.subject != nil {
		c.Name = spec.subject(op)
	}
	return c
}

// withoutToken unwraps a batch that spends a join token and returns its other op. Any other op is returned unchanged.
func withoutToken(op Op) Op {
	if b, ok := op.(Batch); ok && len(b.Ops) == 2 && b.Ops[0].Kind() == KindSpendToken {
		return b.Ops[1]
	}
	return op
}

// withServers returns v with a new Raft configuration, and adds the change to its history.
func (v View) withServers(now []Server, index uint64) View {
	change := &Change{Index: index, ByNode: true, Servers: serverChanges(v.Servers, now)}
	v.Servers, v.Index = now, index
	if v.Voters() >= v.ExpectedVoters {
		v.ExpectedVoters = 0
	}
	if v.Version >= Version3 && len(change.Servers) > 0 {
		v.History = v.History.with(change)
	}
	return v
}

func serverChanges(was, is []Server) []ServerChange {
	words := map[bool]string{true: "voter", false: "non-voter"}
	by := map[string]ServerChange{}
	for _, s := range was {
		by[s.ID] = ServerChange{ID: s.ID, Was: words[s.Voter]}
	}
	for _, s := range is {
		c := by[s.ID]
		c.ID, c.Is = s.ID, words[s.Voter]
		by[s.ID] = c
	}
	var out []ServerChange
	for _, s := range union(ids(was), ids(is)) {
		if c := by[s]; c.Was != c.Is {
			out = append(out, c)
		}
	}
	return out
}

func ids(servers []Server) []string {
	var out []string
	for _, s := range servers {
		out = append(out, s.ID)
	}
	return out
}
