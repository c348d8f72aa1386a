package apply

import (
	"errors"
	"slices"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/diff"
)

// undo plans those ops of an undo file that still have an effect, so that it can be applied again.
func (p *applyPlan) undo(u *undoFile) error {
	if u.cluster != p.all.ClusterID {
		return errorf(api.OtherCluster, "the undo file belongs to cluster %.40s, and this is %s", u.cluster, p.all.ClusterID)
	}
	if blocks := p.sparingLaterRoutes(u); len(blocks) > 0 {
		p.routes = &fsm.ChangeRoutes{Blocks: blocks}
	}
	v, err := p.undoRuns(p.all, u, u.ops)
	if err != nil {
		return err
	}
	return p.undoPostponed(v, u)
}

// undoRuns is like undoEach, but tries each run of ops together.
func (p *applyPlan) undoRuns(v *fsm.View, u *undoFile, ops []fsm.Op) (*fsm.View, error) {
	for len(ops) > 0 {
		n := runLength(ops)
		next, err := p.undoRun(v, u, ops[:n])
		if err != nil {
			return nil, err
		}
		v = next
		ops = ops[n:]
	}
	return v, nil
}

type postponedOp struct {
	op      fsm.Op
	refusal error
}

// undoPostponed tries the postponed ops again, because the file may since have removed the group or restored another policy.
// If a later change prevents some, it plans the others one at a time.
func (p *applyPlan) undoPostponed(v *fsm.View, u *undoFile) error {
	v, err := p.undoRuns(v, u, p.takePostponed())
	for err == nil {
		ops := p.takePostponed()
		v, err = p.undoEach(v, u, ops)
		if len(p.postponed) == len(ops) {
			break
		}
	}

	for _, left := range p.postponed {
		p.warn("not undone: %v", left.refusal)
	}
	return err
}

func (p *applyPlan) takePostponed() (ops []fsm.Op) {
	for _, postponed := range p.postponed {
		ops = append(ops, postponed.op)
	}
	p.postponed = nil
	return ops
}

// undoEach tries ops on v one at a time, plans those that have an effect, and returns the state after them.
func (p *applyPlan) undoEach(v *fsm.View, u *undoFile, ops []fsm.Op) (*fsm.View, error) {
	for _, op := range ops {
		op, err := p.admit(v, op)
		if err != nil {
			return nil, err
		}
		op = p.sparingLaterChanges(u, stillToDo(v, op))
		if op == nil {
			continue
		}
		if o, ok := op.(fsm.DestroyTopic); ok && p.isUsed(v.Graph.Topic(o.Name)) {
			p.warn("not undone: topic %q now has subscribers or other links; floe destroy removes it", o.Name)
			continue
		}
		next, change, err := v.Simulate(op)
		refused, _ := errors.AsType[*fsm.Refusal](err)
		switch {
		case err == nil:
			if change.OfContent() || settingsDiffer(v, next) {
				p.out.Changes = append(p.out.Changes, diff.Steps(v, op)...)
				p.groups, v = append(p.groups, []fsm.Op{op}), next
			}
		case refused == nil:
			return nil, err
		case refused.Kind == fsm.ErrGroup, refused.Kind == fsm.ErrPolicy:
			p.postponed = append(p.postponed, postponedOp{op, err})
		case refused.Kind == fsm.ErrDenied, refused.Kind == fsm.ErrInUse, refused.Kind == fsm.ErrReserved,
			refused.Kind == topics.ErrNoTopic && restores(op):
			p.warn("not undone: %v", err)
		case !slices.Contains(alreadyDone, refused.Kind):
			return nil, err
		}
	}
	return v, nil
}

// stillToDo returns op without the parts that are done in v and would do harm if repeated, or nil if nothing remains.
func stillToDo(v *fsm.View, op fsm.Op) fsm.Op {
	switch o := op.(type) {
	case fsm.SetRelay:
		if o.MType == nil && o.On == v.Distribution.Relay.All { // it would only clear the exceptions
			return nil
		}
	case fsm.ChangeListeners:
		unlisted := linesNotIn(v.Listeners, o.Remove) // removing one is refused
		o.Remove = linesNotIn(unlisted, o.Remove)
		return o
	}
	return op
}

// isUsed reports whether a topic, which may be nil, has subscribers or links. An undo file removes its own links before
// their topics, so those that remain belong to later changes.
func (p *applyPlan) isUsed(t *topics.Topic) bool {
	if t == nil {
		return false
	}
	return len(t.Subscriptions)+len(t.Links)+len(t.From) > 0 || len(p.connected().Clients[t.Name]) > 0 || p.connected().Linked[t.Name]
}

func settingsDiffer(a, b *fsm.View) bool {
	samePeer := func(x, y fsm.Peer) bool { return x.Name == y.Name && slices.Equal(x.Addresses, y.Addresses) }
	sameAccess := a.Grants == b.Grants || slices.Equal(accessLines(a), accessLines(b))
	sameRMR := a.Distribution.Relay.Equal(b.Distribution.Relay) && slices.Equal(a.Listeners, b.Listeners)
	return !sameAccess || !sameRMR || !slices.Equal(a.Policies, b.Policies) || !slices.EqualFunc(a.Clusters, b.Clusters, samePeer)
}

// alreadyDone lists the refusals of an op whose effect is there already.
var alreadyDone = []topics.Kind{
	topics.ErrExists, topics.ErrNoTopic, topics.ErrNoLink, topics.ErrSubscribed, fsm.ErrNoCluster, fsm.ErrNoPolicy,
	fsm.ErrNoGroup,
}

// admit checks an op of an undo file, which the caller may have written, and replaces the fields that a node must set.
func (p *applyPlan) admit(v *fsm.View, op fsm.Op) (fsm.Op, error) {
	if err := checkUndo(v, p.permissions, op); err != nil {
		return nil, err
	}
	switch o := op.(type) {
	case fsm.ChangeAccess:
		o.By = p.requester
		return o, p.checkAdministrator()
	case fsm.SetSlice:
		stored, err := prepareSliceOp(o)
		return stored.Op(), err
	case fsm.Link:
		if p.permissions != nil && o.Remote != nil && o.Remote.Cluster != "" { // a grant covers the name, not the id
			to, err := p.remote(v.ServerName(o.Remote), topics.TopicName(o.Remote.Identity))
			to.Identity = o.Remote.Identity
			o.Remote = &to
			return o, err
		}
	}
	return op, nil
}

// limitUndo says what a caller with a grant cannot undo. If the grant would refuse the revert, the caller gets an undo
// file for the rest. Links that the caller cannot see have a warning of their own.
func (p *applyPlan) limitUndo() {
	refused := slices.ContainsFunc(p.all.Inverse(p.batch, p.after), func(op fsm.Op) bool {
		l, isLink := op.(fsm.Link)
		hidden := isLink && p.view.Graph.FindLink(l.From, targetOfLink(p.all, l)) == nil
		return !hidden && p.all.Permits(p.permissions, op) != nil
	})
	if refused {
		p.revertible = false
		p.warn("your grant cannot undo all of this: subscriptions, and links that you may not create, need an administrator")
	}
}
