package fsm

import (
	"fmt"
	"slices"
	"strings"

	"floe/topics"
)

// draft is the private copy of the view that a command modifies. It is discarded if the command is refused.
type draft struct {
	View
	at     uint64 // Raft index of the command, plus View.Shift
	dryRun bool   // set by View.Try, which needs only the result
	// nextTopic is the id of the next topic that the command creates; see firstTopicID.
	nextTopic topics.ID
	// reverting is set within the batch of a revert.
	reverting bool
	touched
}

// MinVersion returns the cluster version that an op needs.
func MinVersion(op Op) uint32 {
	spec := op.Kind().spec()
	need := spec.since
	if spec.needs != nil {
		need = max(need, spec.needs(op))
	}
	if b, ok := op.(Batch); ok {
		for _, part := range b.Ops {
			need = max(need, MinVersion(part))
		}
	}
	return need
}

// Supports returns a *[Refusal] if op needs a higher cluster version.
func (v *View) Supports(op Op) error {
	need := MinVersion(op)
	if need <= max(v.Version, 1) {
		return nil
	}
	return refusef(ErrVersion, "needs cluster version %d, the cluster is at %d; it rises by itself once all voters run a program that knows it",
		need, v.Version)
}

// changesUserData reports whether op changes user data, such as topics or routes. The batch with which a node joins by
// token does not.
func changesUserData(op Op) bool {
	if b, ok := op.(Batch); ok && len(b.Ops) > 0 {
		return slices.ContainsFunc(b.Ops, changesUserData)
	}
	return op.Kind().spec().content
}

func (o Init) apply(d *draft) (Result, error) {
	if d.ClusterID != "" {
		return Result{}, refuse(ErrInitialised, d.ClusterID)
	}
	d.ClusterID, d.Version = o.ClusterID, o.Version
	if o.ExpectedVoters > d.Voters() {
		d.ExpectedVoters = o.ExpectedVoters
	}
	d.Graph = topics.New(o.Instance)
	d.setStandby(o.Standby && o.Version >= Version6)
	return Result{}, d.upgradeFacts()
}

func (Barrier) apply(*draft) (Result, error) { return Result{}, nil }

func (o DestroyTopic) apply(d *draft) (Result, error) {
	if !o.Force && d.Version >= Version3 && d.Graph.ID(o.Name) != 0 {
		if key, used := d.Routes.union.Table.RouteToTopic(o.Name); used {
			return Result{}, &Refusal{Kind: ErrInUse, Name: o.Name,
				Detail: fmt.Sprintf("route %v leads to it; change the route first, or force it", key)}
		}
	}
	if d.Version >= Version7 {
		d.destroyed = d.destroyed.with(d.Graph.ID(o.Name))
	}
	g, err := d.Graph.Destroy(o.Name)
	d.Graph = g
	return Result{}, err
}

func (o Link) apply(d *draft) (Result, error) {
	var g *topics.Graph
	var serial uint64
	var err error
	if o.Remote != nil {
		g, serial, err = d.Graph.LinkRemote(o.From, *o.Remote, o.Cost, o.Replace)
	} else {
		g, serial, err = d.Graph.Link(o.From, o.To, o.Cost, o.Replace)
	}
	d.Graph = g
	return Result{Serial: serial}, err
}

func (o Unlink) apply(d *draft) (Result, error) {
	g, err := d.Graph.Unlink(o.From, o.Target)
	d.Graph = g
	return Result{}, err
}

func (o Subscribe) apply(d *draft) (Result, error) {
	o.Subscription = withoutGroup(o.Subscription)
	if !d.mayReceive(o.Topic, &o.Subscription) { // a grant changed after the adapter checked the request
		return Result{}, &Refusal{Kind: ErrDenied, Name: o.Topic, Detail: "the client lacks subscribe on it"}
	}
	g, serial, err := d.Graph.Subscribe(o.Topic, o.Subscription)
	d.Graph = g
	return Result{Serial: serial}, err
}

func (o Unsubscribe) apply(d *draft) (Result, error) {
	if err := d.checkNotGroup(o.Topic, o.Identity); err != nil {
		return Result{}, err
	}
	g, removed, err := d.Graph.Unsubscribe(o.Topic, o.Identity, 0)
	d.Graph = g
	return Result{Count: count(removed)}, err
}

func (o Reap) apply(d *draft) (Result, error) {
	removed := 0
	for _, v := range o.Verdicts {
		removed += count(d.reap(v))
	}
	return Result{Count: removed}, nil
}

// reap removes the subscription or link that v names, and reports whether it still existed.
func (d *draft) reap(v Verdict) bool {
	name, exists := d.Graph.Name(v.Topic)
	if !exists {
		return false
	}
	if s := d.Graph.FindSubscription(name, v.Identity); s != nil && (s.TakenOver != v.TakenOver || s.Group != "") {
		return false
	}
	if g, removed, err := d.Graph.Unsubscribe(name, v.Identity, v.Serial); err == nil && removed {
		d.Graph = g
		return true
	}
	if l := d.Graph.FindLink(name, v.Identity); l != nil && l.Serial == v.Serial && l.Remote != nil {
		d.Graph, _ = d.Graph.Unlink(name, v.Identity)
		return true
	}
	return false
}

func count(yes bool) int {
	if yes {
		return 1
	}
	return 0
}

func (o Batch) apply(d *draft) (Result, error) {
	parts := slices.Grow([]Result(nil), len(o.Ops))
	var err error
	more := func() bool { return err == nil && len(parts) < len(o.Ops) }
	applyNext := func() {
		var part Result
		if op := o.Ops[len(parts)]; op.Kind().spec().alone {
			err = errNotInBatch
		} else {
			part, err = op.apply(d)
		}
		parts = append(parts, part)
	}
	for more() {
		d.Graph = d.Graph.Edit(func(g *topics.Graph) *topics.Graph {
			for d.Graph = g; more() && changesGraphOnce(o.Ops[len(parts)]); {
				applyNext()
			}
			return d.Graph
		})
		if more() {
			applyNext()
		}
	}
	if err != nil {
		r := *refusal(err)
		r.Part = len(parts)
		return Result{}, &r
	}
	return Result{Parts: parts}, nil
}

// changesGraphOnce reports whether op can run within [topics.Graph.Edit]. Other ops may change the graph while they
// iterate over it.
func changesGraphOnce(op Op) bool {
	switch op.(type) {
	case CreateTopic, DestroyTopic, Link, Unlink, Subscribe, Unsubscribe, AddGroup, SetGroup, DropGroup:
		return true
	}
	return false
}

// Staging or committing a load has effects outside the draft, so it cannot be rolled back with the rest of a batch.
var errNotInBatch = &Refusal{Kind: ErrNoLoad, Detail: "a batch can't hold a part of it"}

func (o SetMember) apply(d *draft) (Result, error) {
	if old, known := d.Member(o.Member.ID); known && old.Incarnation > o.Member.Incarnation {
		return Result{}, refuse(ErrStale, o.Member.ID)
	}
	d.Members = put(d.Members, o.Member, func(m Member) string { return m.ID })
	return Result{}, nil
}

// put returns a copy of the sorted list that contains e, replacing any element with the same key.
func put[E any](list []E, e E, key func(E) string) []E {
	i, found := slices.BinarySearchFunc(list, key(e), func(x E, k string) int { return strings.Compare(key(x), k) })
	list = slices.Clone(list)
	if found {
		list[i] = e
		return list
	}
	return slices.Insert(list, i, e)
}

func (o DropMember) apply(d *draft) (Result, error) {
	members := slices.DeleteFunc(slices.Clone(d.Members), func(m Member) bool { return m.ID == o.ID })
	removed := len(d.Members) - len(members)
	d.Departed = d.departedAfter(o)
	d.Members = members
	return Result{Count: removed}, nil
}

func (o RaiseVersion) apply(d *draft) (Result, error) {
	if o.Version < d.Version {
		return Result{}, &Refusal{Kind: ErrVersion, Detail: "the cluster version never falls"}
	}
	d.Version = o.Version
	return Result{}, d.upgradeFacts()
}
