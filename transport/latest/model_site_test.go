package latest

import (
	"fmt"
	"slices"
	"time"

	"floe/scripts/floetest/fakecluster"
	"floe/topics"
)

// site is a cluster of the model. It plays the parts of Raft, the network, the [Exchange] and package delivery.
type site struct {
	model   *model
	name    string
	cluster *fakecluster.Cluster
	topic   topics.ID

	nodes     []*modelNode
	cuts      map[[2]*modelNode]bool
	streams   []*modelStream
	receivers []*modelReceiver

	leader    *modelNode
	term      uint64
	electedBy time.Duration

	last     map[string]int // the number that each slot must at least end on
	doubtful map[int]bool   // the events that were read just after a pause
	savedIn  map[int][]era  // the eras under which an event was in a file
	hasLost  bool           // the order of arrival need not be that of the stamps any more
}

type modelNode struct {
	site *site
	name string
	skew time.Duration // of its wall clock

	store *Store // nil while it is down
	file  []byte
	saved []Value // in file

	frozenUntil, resumed time.Duration
	stopBy               time.Duration // not 0 while it stops
	heardLeader          time.Duration
	unread               []string
	started              bool

	plain []*state
	feeds map[*modelReceiver]*modelFeed
}

func (n *modelNode) String() string { return n.name }

func (n *modelNode) runs() bool { return n.store != nil && n.site.model.now >= n.frozenUntil }

// reads reports whether a publish would not wait.
func (n *modelNode) reads() bool {
	if !n.runs() {
		return false
	}

	n.store.lock()
	defer n.store.unlock()
	return n.store.catchingUp() == 0
}

func newSite(m *model, name string, nodes int) *site {
	s := &site{
		model: m, name: name, cluster: newCluster(m.t, name, "state"), cuts: map[[2]*modelNode]bool{},
		last: map[string]int{}, doubtful: map[int]bool{}, savedIn: map[int][]era{},
	}
	s.topic = s.cluster.View().Graph.ID("state")
	for range nodes {
		s.join()
	}
	s.subscribeIce()
	return s
}

func (s *site) join() {
	n := &modelNode{site: s, name: fmt.Sprint(s.name, len(s.nodes)+1)}
	s.nodes = append(s.nodes, n)
	n.start()
}

func (n *modelNode) start() {
	m := n.site.model
	if m.random.IntN(3) == 0 {
		n.skew = m.between(-time.Hour, time.Hour)
	}
	began, drift := m.now, m.between(-100, 100) // in parts per million
	n.store = NewStore(Config{
		View: n.site.cluster.View, era: era(2*time.Hour + m.now + n.skew + m.between(0, time.Millisecond)), origin: origin(m.random.Uint32()),
		elapsed: func() time.Duration { return m.now - began + (m.now-began)*drift/1e6 },
	})
	n.store.Watch(func(_ Topic, values []Value, _ any) {
		for _, got := range n.plain {
			got.add(values...)
		}
	})
	m.log("%s starts in era %d", n, n.store.clock.era)

	if n.file != nil {
		f, err := decodeSaved(n.file)
		if err != nil {
			m.fail("%s cannot read its file: %v", n, err)
		}
		n.store.succeed(f)
		if err := n.store.load(f); err != nil {
			m.fail("%s cannot load its file: %v", n, err)
		}
		for _, v := range n.values() {
			_, number := nameAndNumber(v)
			n.site.savedIn[number] = append(n.site.savedIn[number], v.stamp.era)
		}
	}
	*n = modelNode{site: n.site, name: n.name, skew: n.skew, store: n.store, resumed: -time.Hour, heardLeader: m.now,
		feeds: map[*modelReceiver]*modelFeed{}}
	n.store.watchForPauses(true)
	n.subscribe(n.site.topic)
}

func (n *modelNode) send(text string) {
	switch {
	case n.store == nil || n.stopBy != 0:
	case n.reads() && len(n.unread) == 0:
		n.accept(text)
	default:
		n.unread = append(n.unread, text)
	}
}

func (s *site) reaches(a, b *modelNode) bool {
	return !s.cuts[[2]*modelNode{a, b}] && !s.cuts[[2]*modelNode{b, a}]
}

func (s *site) fault() {
	m := s.model
	n, other := drawOne(m, s.nodes), drawOne(m, s.nodes)
	switch lot := m.random.IntN(14); {
	case n.store == nil:
		n.start()
	case lot < 2:
		m.log("%s crashes", n)
		s.forgetLost(n)
		n.store = nil
	case lot < 4:
		n.beginStop()
	case lot < 5:
		for _, each := range s.nodes {
			each.beginStop()
		}
	case lot < 7 && n.runs():
		n.frozenUntil = m.now + m.between(minPause+checkEvery, 8*time.Second)
		n.resumed = n.frozenUntil
		m.log("%s freezes until %v", n, n.frozenUntil)
	case lot < 9:
		m.log("%s is cut off", n)
		for _, each := range s.nodes {
			s.cuts[[2]*modelNode{n, each}] = each != n
		}
	case lot < 10:
		m.log("%s loses %s", n, other)
		s.cuts[[2]*modelNode{n, other}] = other != n
	case lot < 12:
		m.log("the cuts of %s end", s.name)
		clear(s.cuts)
	case lot < 13 && len(s.nodes) < 5:
		s.join()
	default:
		n.subscribe(s.topic)
		s.subscribeIce()
	}
}

// mildFault loses no value: it restarts a node while the others are well, or breaks the connections of links to it.
func (s *site) mildFault() {
	n := drawOne(s.model, s.nodes)
	allWell := !slices.ContainsFunc(s.nodes, func(n *modelNode) bool { return n.store == nil || n.stopBy != 0 || !n.hasHeardAll() })
	switch {
	case n.store == nil:
		n.start()
	case allWell:
		n.beginStop()
	}
}

// hasHeardAll is the condition of [Exchange.AwaitValues]. Only links wait for it here, so publishers also meet nodes that have just started.
func (n *modelNode) hasHeardAll() bool {
	n.started = n.started || !slices.ContainsFunc(n.site.nodes, func(other *modelNode) bool {
		return other != n && other.store != nil && !slices.ContainsFunc(n.site.streams, func(st *modelStream) bool {
			return st.to.store == n.store && st.from.store == other.store && st.to.end.(*inlet).isComplete()
		})
	})
	return n.started
}

func (n *modelNode) beginStop() {
	if n.runs() && n.stopBy == 0 && len(n.unread) == 0 {
		n.site.model.log("%s stops", n)
		n.stopBy = n.site.model.now + 5*time.Second
		n.store.beginStop()
	}
}

func (n *modelNode) endStop() {
	s := n.site
	taken, final := n.store.handedOver()
	if !final && s.model.now < n.stopBy {
		return
	}

	s.model.log("%s has stopped; its values are taken: %t", n, taken)
	if !taken {
		n.file, n.saved = n.store.save().encode(), n.values()
		s.hasLost = true
	}
	n.store = nil
}

func (s *site) heal() {
	clear(s.cuts)
	s.model.run(9 * time.Second) // pauses and stops end
	for _, n := range s.nodes {
		if n.store == nil {
			n.start()
		}
	}
}

func (s *site) tick() {
	m := s.model
	s.elect()
	for _, n := range s.nodes {
		for n.reads() && len(n.unread) > 0 {
			n.accept(n.unread[0])
			n.unread = n.unread[1:]
		}
		if !n.runs() {
			continue
		}

		n.store.watchForPauses(true)
		if m.now%beatEvery == 0 {
			n.store.beat()
		}
		n.deliver()
		if m.random.IntN(5) == 0 { // a node learns late that its role has changed
			n.followLeader()
			n.dial()
		}
		if n.stopBy != 0 {
			n.endStop()
		}
	}
	s.streams = slices.DeleteFunc(s.streams, (*modelStream).carry)
}

func (s *site) hasMajority(n *modelNode) bool {
	reached := 0
	for _, other := range s.nodes {
		if other.runs() && s.reaches(n, other) {
			reached++
		}
	}
	return n.runs() && 2*reached > len(s.nodes)
}

func (s *site) elect() {
	m := s.model
	if s.leader != nil && !s.hasMajority(s.leader) {
		s.leader, s.electedBy = nil, m.now+m.between(200*time.Millisecond, 2*time.Second)
	}
	if n := drawOne(m, s.nodes); s.leader == nil && m.now >= s.electedBy && s.hasMajority(n) {
		s.leader = n
		s.term++
		m.log("%s leads", n)
	}
}

func (n *modelNode) followLeader() {
	s := n.site
	switch silence := s.model.now - n.heardLeader; {
	case s.leader == n:
		n.heardLeader = s.model.now
		n.store.setRole(leading, s.term, 0)
	case s.leader != nil && s.reaches(n, s.leader):
		n.heardLeader = s.model.now
		n.store.setRole(following, s.term, 0)
	case silence > time.Second:
		n.store.setRole(alone, s.term, silence)
	}
}

// modelStream carries frames with a delay. An end that hears nothing for helloTimeout gives it up.
type modelStream struct {
	from, to modelEnd
}

type modelEnd struct {
	node   *modelNode
	store  *Store // the process that has the end
	end    streamEnd
	close  func() // nil once it is closed
	heard  time.Duration
	queued []timedFrame // on the way to it
}

type timedFrame struct {
	frame []byte
	due   time.Duration
}

func (n *modelNode) dial() {
	s := n.site
	for _, other := range s.nodes {
		hasStream := slices.ContainsFunc(s.streams, func(st *modelStream) bool {
			return st.to.store == n.store && st.to.close != nil && st.from.node == other
		})
		if other == n || hasStream || !other.runs() || !s.reaches(n, other) {
			continue
		}

		o, first := other.store.addOutlet()
		i, err := n.store.addInlet(first)
		if err != nil {
			o.close()
			continue
		}
		s.streams = append(s.streams, &modelStream{
			from: modelEnd{node: other, store: other.store, end: o, close: o.close, heard: s.model.now},
			to:   modelEnd{node: n, store: n.store, end: i, close: i.close, heard: s.model.now},
		})
	}
}

// carry reports whether the stream has ended.
func (st *modelStream) carry() bool {
	st.from.work(&st.to)
	st.to.work(&st.from)
	return st.from.close == nil && st.to.close == nil
}

func (e *modelEnd) work(peer *modelEnd) {
	s := e.node.site
	if e.node.store != e.store {
		e.close = nil
	}
	if e.close == nil || !e.node.runs() {
		return
	}

	var err error
	now, connected := s.model.now, s.reaches(e.node, peer.node)
	for ; err == nil && connected && len(e.queued) > 0 && e.queued[0].due <= now; e.queued = e.queued[1:] {
		err = e.end.handle(e.queued[0].frame)
	}
	if connected && peer.node.runs() {
		e.heard = now
	}

	if err == nil && len(peer.queued) < 3 { // the socket has room
		var frame []byte
		if frame, err = e.end.next(nil); len(frame) > 0 {
			peer.queued = append(peer.queued, timedFrame{frame, now + s.model.between(0, 3*modelTick)})
		}
	}
	if ended := connected && peer.close == nil && len(e.queued) == 0; err != nil || ended || now-e.heard > helloTimeout {
		e.close()
		e.close = nil
	}
}

// modelReceiver is an Ice subscriber, which runs concurrent calls in any order, or else a link.
type modelReceiver struct {
	serial uint64
	got    *state
	target *site
}

type modelFeed struct {
	*Feed
	inFlight []Value
	due      time.Duration
	// A link is connected to one process.
	node  *modelNode
	store *Store
}

func (s *site) subscribeIce() {
	s.receivers = append(s.receivers, &modelReceiver{serial: uint64(len(s.receivers) + 1), got: newState()})
}

func (s *site) linkTo(target *site) {
	s.receivers = append(s.receivers, &modelReceiver{serial: uint64(len(s.receivers) + 1), target: target})
}

func (n *modelNode) deliver() {
	s, m := n.site, n.site.model
	for _, r := range s.receivers {
		f := n.feeds[r]
		if f == nil {
			f = &modelFeed{Feed: n.store.SubscriberFeed(s.topic, r.serial)}
			if r.target != nil {
				f.Feed = n.store.LinkFeed(s.topic, r.serial)
			}
			n.feeds[r] = f
		}

		if r.target != nil && !f.connect(r.target) || m.now < f.due {
			continue
		}
		if len(f.inFlight) > 0 {
			f.arrive(m, r)
		}
		if f.inFlight = f.Take(1+m.random.IntN(5), frameBytes); f.inFlight != nil {
			f.due = m.now + drawOne(m, []time.Duration{0, 0, 0, modelGap, time.Second})
		}
	}
}

// connect reports whether a link has a connection, and makes one if it can.
func (f *modelFeed) connect(target *site) bool {
	works := func() bool {
		return f.node.store != nil && f.node.store == f.store && f.node.stopBy == 0 && f.node.hasHeardAll()
	}
	if f.node == nil || !works() {
		f.node = drawOne(target.model, target.nodes)
		f.store = f.node.store
		f.Restart()
	}
	return works()
}

func (f *modelFeed) arrive(m *model, r *modelReceiver) {
	defer f.Settled()
	if m.random.IntN(10) == 0 { // the connection breaks
		f.inFlight = f.inFlight[:m.random.IntN(len(f.inFlight))]
		f.Unanswered()
	}

	if r.target == nil {
		m.random.Shuffle(len(f.inFlight), func(i, j int) { f.inFlight[i], f.inFlight[j] = f.inFlight[j], f.inFlight[i] })
		r.got.add(f.inFlight...)
		return
	}
	for _, v := range f.inFlight {
		_, err := f.store.Put(r.target.topic, Value{Tail: v.Tail, Linked: true}, nil)
		if err == nil {
			m.log("%s gets %s over the link", f.node, textOf(v))
		}
	}
}
