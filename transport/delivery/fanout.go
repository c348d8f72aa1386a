package delivery

import (
	"bytes"
	"slices"
	"sync"

	"floe/fsm"
	"floe/topics"
	"floe/transport/latest"
)

// fanout lists the receivers of one topic for one version of the graph. It must not reference an fsm.View, or an idle
// topic would keep old route tables alive.
type fanout struct {
	graph *topics.Graph
	plan  *topics.Plan // nil if the topic does not exist
	own   []*Receiver
	hops  []hop
	// groups names the durable queue groups among own.
	groups []string
	// byIdentity returns the topic's own subscribers. The map is built on first use.
	byIdentity func() map[topics.Identity]*Receiver

	policies *fsm.Policy // see policiesOf
	ownLogs  durableLogs
	durable  bool // events have to pass Topic.admit
	stamps   bool // the topic itself is durable
	receipts bool // floe answers requests itself
	gone     bool // the topic or the hub has ended

	latest        bool           // the topic holds values
	values        *latest.Target // nil unless it does
	reachesValues bool           // it does, or the target of a link does
}

// hop is one link out of the topic.
type hop struct {
	cost      int32
	receivers []*Receiver
	target    topics.ID // 0 if the target is outside the cluster
	groups    []string  // names the durable queue groups among receivers
	passed    *meter
	logs      durableLogs
	values    *latest.Target // nil unless the target is in this cluster, and holds values
}

func (f *fanout) subscriber(id topics.Identity) *Receiver { return f.byIdentity()[id] }

// current returns the fan-out for the current graph.
func (t *Topic) current() *fanout {
	f := t.fanout.Load()
	v := t.hub.cluster.View()
	if f == nil || f.policies != policiesOf(v) {
		return t.compile()
	}
	g := v.Graph
	if f.graph == g {
		return f
	}
	if f.plan != nil && f.plan.Current(g) {
		same := *f
		same.graph = g
		t.fanout.CompareAndSwap(f, &same)
		return &same
	}
	return t.compile()
}

// compile rebuilds the fan-out. Like Hub.sweep, it reads the view under the hub's lock, so that it never opens a
// receiver that was just removed.
func (t *Topic) compile() *fanout {
	h := t.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	v := h.view()
	h.resumeSaved(v) // before the receivers can get newer events
	f := t.build(v)
	t.fanout.Store(f)
	return f
}

// build opens the topic's receivers in the view from Hub.view, and returns its fan-out. The hub's lock must be held.
func (t *Topic) build(v *fsm.View) *fanout {
	h := t.hub
	f := &fanout{graph: v.Graph, plan: v.Graph.Plan(t.id)}
	if f.plan != nil && f.plan.Topic.Name != t.name {
		f.plan = nil
	}
	if f.plan != nil && !h.stopped {
		f.own = t.subscribers(v, f.plan.Topic)
		f.groups = f.plan.Topic.Groups()
		f.hops = t.hopsOf(v, f.plan)
	}
	t.noteDurable(f, v)
	f.noteValues(v)
	own := f.own // the closure must not keep f alive
	f.byIdentity = sync.OnceValue(func() map[topics.Identity]*Receiver {
		m := make(map[topics.Identity]*Receiver, len(own))
		for _, r := range own {
			m[r.id] = r
		}
		return m
	})
	return f
}

func (t *Topic) hopsOf(v *fsm.View, plan *topics.Plan) []hop {
	hops := make([]hop, len(plan.Hops))
	for i := range plan.Hops {
		h := &plan.Hops[i]
		hops[i].cost = h.Link.Cost
		if h.Target == nil {
			hops[i].passed = t.passedCounter(h.Link.Serial, nil)
			hops[i].receivers = []*Receiver{t.externalLink(v, plan.Topic, &h.Link)}
			continue
		}

		target := t.hub.handle(h.Target)
		hops[i].passed = t.passedCounter(h.Link.Serial, target)
		hops[i].target = h.Target.ID
		hops[i].receivers = target.subscribers(v, h.Target)
		hops[i].groups = h.Target.Groups()
	}
	return hops
}

// subscribers returns the receivers of the topic's own subscriptions, and opens any that are new.
func (t *Topic) subscribers(v *fsm.View, g *topics.Topic) []*Receiver {
	if t.events == nil && len(g.Subscriptions) > 0 {
		t.events = t.hub.budget.store.NewLog(true)
	}
	list, policy := make([]*Receiver, len(g.Subscriptions)), policyOf(v, t.name)
	for i := range g.Subscriptions {
		s := &g.Subscriptions[i]
		old := t.receivers[s.Serial]
		if old != nil && (old.serves(s) || t.hub.suspended || old.stays(s)) {
			list[i] = old
			continue
		}
		r := t.newReceiver(v, s.Identity, s.Serial, s.Proxy)
		r.takenOver = s.TakenOver
		r.failures.setRetries(retries(s))
		r.qos, r.group = s.QoS, s.Group
		r.sender = t.hub.config.Opener.Subscriber(r, g, s)
		if old == nil {
			r.openQueue(*t.hub.limits.Load(), t.events)
		} else {
			r.openQueue(*t.hub.limits.Load(), t.hub.budget.store.NewLog(true))
			t.replace(old, r)
		}
		r.setPolicy(policy)
		t.add(r)
		list[i] = r
	}
	return list
}

// retries parses the QoS retryCount with C's atoi, as IceStorm does. Text that is not a number, and any value below -1,
// means no retries. A queue group is retried forever.
func retries(s *topics.Subscription) int {
	if s.Group != "" {
		return -1
	}
	n := int(topics.ParseCost([]byte(s.Setting("retryCount"))))
	if n < -1 {
		return 0
	}
	return n
}

// externalLink returns the receiver of a link that leaves the cluster, and opens it if it is new.
// If the link's address has changed, a new receiver takes over its backlog.
func (t *Topic) externalLink(v *fsm.View, g *topics.Topic, l *topics.Link) *Receiver {
	old := t.receivers[l.Serial]
	if old != nil && sameTarget(old.remote, l.Remote) {
		old.setCost(l.Cost)
		return old
	}
	r := t.newReceiver(v, l.Remote.Identity, l.Serial, l.Remote.Proxy)
	r.link = true
	r.remote = l.Remote
	r.cost = l.Cost
	r.failures.setRetries(-1)
	if m := l.Remote.Messages; m != nil {
		r.sender = newMessageSender(r, *m)
	} else {
		r.sender = t.hub.config.Opener.Link(r, g, l)
	}
	r.openQueue(t.hub.config.LinkQueue, t.hub.budget.store.NewLog(true))
	if old != nil {
		t.replace(old, r)
	}
	r.setPolicy(policyOf(v, t.name))
	t.add(r)
	return r
}

// sameTarget reports whether two link targets with the same identity can use the same sender. The sender of a link to a
// floe cluster looks up the current target itself.
func sameTarget(a, b *topics.Remote) bool {
	if a.Cluster != "" && b.Cluster != "" {
		return true
	}
	return a == b || bytes.Equal(a.Proxy, b.Proxy) && a.Cluster == b.Cluster && a.Topic == b.Topic &&
		(a.Messages == nil) == (b.Messages == nil)
}

func (t *Topic) newReceiver(v *fsm.View, id topics.Identity, serial uint64, proxy []byte) *Receiver {
	c := &t.hub.config
	return &Receiver{
		hub: t.hub, log: c.Log, topic: t.id, name: t.name, id: id, serial: serial, proxy: proxy,
		cluster: lineageOf(v), index: v.Index,
		failures: failures{rules: Rules{Interval: c.Interval, FirstDelay: c.FirstDelay, MaxDelay: c.MaxDelay}},
	}
}

func (t *Topic) add(r *Receiver) {
	if t.receivers == nil {
		t.receivers = make(map[uint64]*Receiver)
	}
	t.receivers[r.serial], t.hub.listed = r, nil
	t.hub.open[t] = struct{}{}
	t.hub.removals.track(t)
}

// remove closes a receiver that the state no longer has. Its backlog is dropped or set aside.
func (t *Topic) remove(r *Receiver, cause error, past func() pastRemovals) {
	owner := r.identify()
	r.mu.Lock()
	empty := r.queue.Counts().Queued == 0
	r.mu.Unlock()
	if empty {
		t.drop(r, cause)
		return
	}
	fate := owner.fate(cause, past)
	if fate == discarded {
		t.drop(r, cause)
		return
	}

	t.forget(r)
	cursor, counts := r.abandon()
	t.addGone(counts)
	t.hub.addOrphans(&orphan{savedBacklog: savedBacklog{owner, cursor}, fate: fate})
}

// forget takes a receiver out of the hub's lists.
func (t *Topic) forget(r *Receiver) {
	h := t.hub
	if delete(t.receivers, r.serial); len(t.receivers) == 0 {
		delete(h.open, t)
	}
	h.listed = nil
	delete(h.removals.missing, r)
	h.removals.release(t)
	h.reaper.withdraw(r)
}

// drop closes a receiver and adds its counts to the hub's total. cause is nil if the hub stops.
func (t *Topic) drop(r *Receiver, cause error) {
	h := t.hub
	t.forget(r)
	if cause == nil {
		h.gone.add(r.close(Stopped))
		return
	}
	r.mu.Lock()
	if cause == ErrReceiverGone && r.failures.verdict != nil {
		cause = r.failures.verdict
	}
	r.mu.Unlock()
	counts := r.close(Removed)
	t.addGone(counts)
	h.discard(new(r.identify()), int(counts.Dropped[Removed]), cause)
}

func (t *Topic) addGone(counts Counts) {
	t.hub.gone.add(counts)
	if t.gone == nil {
		t.gone = new(Counts)
	}
	t.gone.add(counts)
}

func hasLink(g *topics.Topic, serial uint64) bool {
	return slices.ContainsFunc(g.Links, func(l topics.Link) bool { return l.Serial == serial })
}
