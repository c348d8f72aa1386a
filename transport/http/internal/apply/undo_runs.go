package apply

import (
	"slices"

	"floe/fsm"
	"floe/transport/http/internal/diff"
)

// runLength counts the first ops that change policies, or make the same kind of change to topics or local links. It is at least 1.
func runLength(ops []fsm.Op) int {
	n := 0
	for n < len(ops) && joinsRun(ops[0], ops[n]) {
		n++
	}
	return max(n, 1)
}

func joinsRun(first, op fsm.Op) bool {
	if isPolicyOp(first) {
		return isPolicyOp(op)
	}
	if op.Kind() != first.Kind() {
		return false
	}

	switch o := op.(type) {
	case fsm.CreateTopic, fsm.DestroyTopic, fsm.Unlink:
		return true
	case fsm.Link:
		return o.Remote == nil
	}
	return false
}

// undoRun is like undoEach for the ops that runLength has counted. If all of them take effect, it tries them as one batch,
// which spares a new state for each.
func (p *applyPlan) undoRun(v *fsm.View, u *undoFile, run []fsm.Op) (*fsm.View, error) {
	if isPolicyOp(run[0]) {
		return p.undoPolicies(v, u, run)
	}
	if len(run) == 1 || !p.keepsAll(v, u, run) {
		return p.undoEach(v, u, run)
	}
	next, _, err := v.Simulate(fsm.Batch{Ops: run})
	if err != nil {
		return p.undoEach(v, u, run)
	}
	p.out.Changes = append(p.out.Changes, diff.Steps(v, run...)...)
	p.groups = slices.AppendSeq(p.groups, slices.Chunk(run, 1))
	return next, nil
}

// keepsAll reports whether undoEach would plan every op of a run, unless the state machine refuses one.
func (p *applyPlan) keepsAll(v *fsm.View, u *undoFile, run []fsm.Op) bool {
	linked := map[[2]string]bool{}
	for _, op := range run {
		if checkUndo(v, p.permissions, op) != nil || slices.ContainsFunc(undoItems(p.all, op), u.changedLater) {
			return false
		}
		switch o := op.(type) {
		case fsm.DestroyTopic:
			if p.isUsed(v.Graph.Topic(o.Name)) {
				return false
			}
		case fsm.Link:
			ends := [2]string{o.From, o.To}
			if old := v.Graph.FindLink(o.From, targetOfLink(v, o)); linked[ends] || old != nil && old.Cost == o.Cost {
				return false
			}
			linked[ends] = true
		}
	}
	return true
}
