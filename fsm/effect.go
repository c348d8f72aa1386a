package fsm

import (
	"reflect"
	"slices"
	"strings"

	"floe/routing"
	"floe/topics"
)

// effect compares the views before and after an op and records the differences in a [Change].
type effect struct {
	change        *Change
	before, after *View
	budget        int // bytes still available for the details of change
}

// isNoOp reports whether op changed nothing and should be left out of the history.
func (e *effect) isNoOp(op Op) bool {
	switch o := op.(type) {
	case SetMember:
		was, known := e.before.Member(o.Member.ID)
		return known && was.Equal(o.Member)
	case ChangeRoutes, CommitRoutes, ChangeFacts:
		return e.before.Routes.Version == e.after.Routes.Version
	case Unsubscribe, AddGroup, SetGroup, Batch, Link, EndSubscriptions, Reap, SetSlice, DropSlice:
		return !e.change.OfContent() && (e.change.Name == "" || e.sameSettings())
	}
	return false
}

func (e *effect) sameSettings() bool {
	a, b := e.before, e.after
	sameRMR := a.Distribution.Relay.Equal(b.Distribution.Relay) && slices.Equal(a.Listeners, b.Listeners)
	if a.Version >= Version12 && !sameRMR {
		return false
	}
	return slices.Equal(a.Policies, b.Policies) && a.Grants == b.Grants && reflect.DeepEqual(a.Clusters, b.Clusters)
}

// reserve takes size bytes from the budget. If they do not fit, it marks the change as truncated and returns false.
func (e *effect) reserve(size int) bool {
	if e.change.Cut || size > e.budget {
		e.change.Cut = true
		return false
	}
	e.budget -= size
	return true
}

func (e *effect) graph(op Op) {
	if e.before.Graph == e.after.Graph || op.Kind() == KindCommitRestore {
		return
	}
	names := e.names(op)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		was, is := e.after.Graph.Difference(e.before.Graph, name)
		e.topic(name, was, is)
	}
}

// names returns the names of the topics whose records op may have changed.
func (e *effect) names(op Op) []string {
	switch o := op.(type) {
	case CreateTopic:
		return []string{o.Name}
	case DestroyTopic:
		names := []string{o.Name}
		if t := e.before.Graph.Topic(o.Name); t != nil {
			for _, id := range t.From {
				source, _ := e.before.Graph.Name(id)
				names = append(names, source)
			}
		}
		return names
	case Link:
		return []string{o.From}
	case Unlink:
		return []string{o.From}
	case Subscribe:
		return []string{o.Topic}
	case TakeOver:
		return []string{o.Topic}
	case Unsubscribe:
		return []string{o.Topic}
	case AddGroup:
		return []string{o.Topic}
	case SetGroup:
		return []string{o.Topic}
	case DropGroup:
		return []string{o.Topic}
	case Reap:
		var names []string
		for _, v := range o.Verdicts {
			if name, exists := e.before.Graph.Name(v.Topic); exists {
				names = append(names, name)
			}
		}
		return names
	case ChangeAccess, SetGrant, DropGrant, SetToken, SetAccessDefault, RevokeCertificate, EndSubscriptions:
		var names []string
		for t := range e.before.Graph.WithReceivers() {
			if e.after.Graph.Topic(t.Name) != t {
				names = append(names, t.Name)
			}
		}
		return names
	case Batch:
		var names []string
		for _, part := range o.Ops {
			names = append(names, e.names(part)...)
		}
		return names
	}
	return nil
}

// topic records the differences between two versions of a topic. Either is nil if the topic did not exist.
func (e *effect) topic(name string, was, is *topics.Topic) {
	if was == is {
		return
	}
	if was != nil && is != nil && was.ID == is.ID {
		e.links(name, was.Links, is.Links)
		e.subscriptions(name, was.Subscriptions, is.Subscriptions, false)
		return
	}
	if was != nil {
		e.addTopic(TopicChange{Name: name, ID: was.ID})
		e.links(name, was.Links, nil)
		e.subscriptions(name, was.Subscriptions, nil, true)
	}
	if is != nil {
		e.addTopic(TopicChange{Name: name, ID: is.ID, Made: true})
		e.links(name, nil, is.Links)
		e.subscriptions(name, nil, is.Subscriptions, false)
	}
}

func (e *effect) addTopic(c TopicChange) {
	if e.reserve(c.size()) {
		e.change.Topics = append(e.change.Topics, c)
	}
}

// links records the differences between two lists of links, both sorted by serial.
func (e *effect) links(from string, was, is []topics.Link) {
	for len(was) > 0 || len(is) > 0 {
		switch {
		case len(is) == 0 || len(was) > 0 && was[0].Serial < is[0].Serial:
			e.link(from, e.before, &was[0], nil)
			was = was[1:]
		case len(was) == 0 || is[0].Serial < was[0].Serial:
			e.link(from, e.after, nil, &is[0])
			is = is[1:]
		default:
			if !sameLink(&was[0], &is[0]) {
				e.link(from, e.after, &was[0], &is[0])
			}
			was, is = was[1:], is[1:]
		}
	}
}

func sameLink(a, b *topics.Link) bool {
	x, y := a.Remote, b.Remote
	return a.Cost == b.Cost && (x == y || x != nil && y != nil && x.Identity == y.Identity &&
		string(x.Proxy) == string(y.Proxy) && x.Cluster == y.Cluster && x.Topic == y.Topic)
}

// link records the change of one link. v is a view that contains the link.
func (e *effect) link(from string, v *View, was, is *topics.Link) {
	c := LinkChange{From: from, Was: copied(was), Is: copied(is)}
	if target := c.Target(); target.Remote == nil {
		c.To, _ = v.Graph.Name(target.To)
	}
	if e.reserve(c.size()) {
		e.change.Links = append(e.change.Links, c)
	}
}

// copied returns a copy of *e, so that the history does not retain the slice that e points into.
func copied[E any](e *E) *E {
	if e == nil {
		return nil
	}
	c := *e
	return &c
}

// subscriptions records the differences between two lists of subscriptions, both sorted by serial. If keep is set, it
// records removed subscriptions in full.
func (e *effect) subscriptions(topic string, was, is []topics.Subscription, keep bool) {
	note := func(s *topics.Subscription, made bool) {
		c := SubscriptionChange{Topic: topic, Identity: s.Identity, Made: made, Group: s.Group != "", Prefetch: s.Prefetch}
		if keep {
			c.Was = copied(s)
		}
		if e.reserve(c.size()) {
			e.change.Subscriptions = append(e.change.Subscriptions, c)
		}
	}
	for len(was) > 0 || len(is) > 0 {
		switch {
		case len(is) == 0 || len(was) > 0 && was[0].Serial < is[0].Serial:
			note(&was[0], false)
			was = was[1:]
		case len(was) == 0 || is[0].Serial < was[0].Serial:
			note(&is[0], true)
			is = is[1:]
		default:
			e.prefetch(PrefetchChange{Topic: topic, Group: is[0].Group, Was: was[0].Prefetch, Is: is[0].Prefetch})
			was, is = was[1:], is[1:]
		}
	}
}

// prefetch records c, unless its values are equal.
func (e *effect) prefetch(c PrefetchChange) {
	if c.Was == c.Is {
		return
	}
	if e.reserve(c.size()) {
		e.change.Prefetches = append(e.change.Prefetches, c)
	}
}

// routes records the differences between two routing states for the keys and MEIDs in c.
func (e *effect) routes(was, is routing.State, c routing.Changes, derived bool) {
	e.change.NRoutes += len(c.Routes)
	e.change.NMEIDs += len(c.MEIDs)
	if tooManyToRecord(len(c.Routes), len(c.MEIDs)) {
		e.change.Cut = true // comparing them would be slow
		return
	}
	for _, key := range sortedKeys(c.Routes) {
		change := RouteChange{MType: key.MType, SubID: key.SubID, Derived: derived,
			Was: recordsOf(was.Table.Entries(key)), Is: recordsOf(is.Table.Entries(key))}
		if slices.EqualFunc(change.Was, change.Is, RouteRecord.Equal) {
			continue
		}
		if !e.reserve(change.size()) {
			return
		}
		e.change.Routes = append(e.change.Routes, change)
	}
	for _, meid := range union(c.MEIDs, nil) {
		// Clone meid, because it shares memory with the entire load.
		change := MEIDChange{MEID: strings.Clone(meid), Derived: derived}
		change.Was, _ = was.MEIDs.Owner(meid)
		change.Is, _ = is.MEIDs.Owner(meid)
		if change.Was == change.Is {
			continue
		}
		if !e.reserve(change.size()) {
			return
		}
		e.change.MEIDs = append(e.change.MEIDs, change)
	}
}

func sortedKeys(keys []routing.Key) []routing.Key {
	keys = slices.Clone(keys)
	slices.SortFunc(keys, routing.Key.Compare)
	return slices.Compact(keys)
}

func recordsOf(entries []*routing.Entry) []RouteRecord {
	var records []RouteRecord
	for _, e := range entries {
		records = append(records, recordOfEntry(e))
	}
	return records
}

func tooManyToRecord(keys, meids int) bool { return 60*keys+50*meids > 2*maxChange }
