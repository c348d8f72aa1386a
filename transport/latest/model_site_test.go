package latest

import (
	"fmt"
	"slices"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
)

// site is a cluster of the model. It plays the parts of Raft, the network, the [Exchange] and package delivery.
type site struct {
	model   *model
	name    string
	cluster *fakecluster.Cluster
	views   []*fsm.View // the first has no topic
	// Events are published on topic. A link from there to copy comes with the view of the index linkedAt.
	topic, copy Target
	linkedAt    uint64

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
	// savedAfter has, for each event, those of its slot that a node has saved before it.
	savedAfter map[int]map[int]bool
	hasLost    bool // the order of arrival need not be that of the stamps any more
}

type modelNode struct {
	site *site
	name string
	skew time.Duration // of its wall clock
	view *fsm.View
	disk *memoryDisk
	// everSaved has the events that were on its disk, by slot.
	everSaved map[string][]int

	process
}

// process is what ends with a crash.
type process struct {
	store *Store // nil while the node is down

	frozenUntil, resumed time.Duration
	stopBy               time.Duration // not 0 while it stops
	heardLeader          time.Duration
	unread               []string
	started              bool

	wrote         time.Duration
	isDue, urgent bool
	// floor has the numbers that a majority had on their disks at the start. No subscriber may get lower ones.
	floor map[string]int

	plain     []*plainSubscriber
	feeds     map[*modelReceiver]*modelFeed
	localLink Reader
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
		model: m, name: name, cluster: newCluster(m.t, name), cuts: map[[2]*modelNode]bool{},
		last: map[string]int{}, doubtful: map[int]bool{}, savedIn: map[int][]era{}, savedAfter: map[int]map[int]bool{},
	}
	for range nodes {
		s.addNode()
	}
	s.change(fsm.Barrier{})
	s.change(fsm.CreateTopic{Name: "state"}, fsm.CreateTopic{Name: "copy"})
	s.topic = Target{ID: s.cluster.View().Graph.ID("state")}
	s.copy = Target{ID: s.cluster.View().Graph.ID("copy")}

	for _, n := range s.nodes {
		n.view = s.views[1]
		n.start()
	}
	s.subscribeIce()
	return s
}

// change adds a view, which the nodes get once they hear the leader.
func (s *site) change(ops ...fsm.Op) {
	commit(s.model.t, s.cluster, ops...)
	v := new(*s.cluster.View())
	for _, n := range s.nodes {
		v.Servers = append(v.Servers, fsm.Server{ID: n.name, Voter: true})
	}
	s.views = append(s.views, v)
}

func (s *site) addNode() *modelNode {
	n := &modelNode{site: s, name: fmt.Sprint(s.name, len(s.nodes)+1), disk: new(memoryDisk), everSaved: map[string][]int{}}
	s.nodes = append(s.nodes, n)
	return n
}

func (s *site) join() {
	n := s.addNode()
	s.change(fsm.Barrier{})
	n.view = s.views[len(s.views)-1]
	s.forgetFloors()
	n.start()
}

// forgetFloors follows whatever lets a majority lack what one had.
func (s *site) forgetFloors() {
	for _, n := range s.nodes {
		n.floor = nil
	}
}

func (s *site) linkLocally() {
	s.change(fsm.Link{From: "state", To: "copy"})
	s.linkedAt = s.cluster.View().Index
	s.model.log("%s gets a local link", s.name)
}

func (n *modelNode) isLinked() bool { return n.site.linkedAt != 0 && n.view.Index >= n.site.linkedAt }

func (n *modelNode) start() {
	s, m := n.site, n.site.model
	if m.hasWrongClocks && m.random.IntN(3) == 0 {
		n.skew = m.between(-time.Hour, time.Hour)
	}
	if m.now > 0 && m.random.IntN(8) == 0 { // it has yet to replay its log
		n.view = s.views[0]
	}
	n.process = process{resumed: -time.Hour, heardLeader: m.now, floor: s.savedByMajority(), feeds: map[*modelReceiver]*modelFeed{}}

	began, drift := m.now, m.between(-100, 100) // in parts per million
	n.store = NewStore(Config{
		View: func() *fsm.View { return n.view }, Limit: s.memoryLimit(),
		era: era(2*time.Hour + m.now + n.skew + m.between(0, time.Millisecond)), origin: origin(m.random.Uint32()),
		elapsed: func() time.Duration { return m.now - began + (m.now-began)*drift/1e6 },
	})

	f, err := n.disk.read()
	if err != nil {
		m.fail("%s cannot read its files: %v", n, err)
	}
	for _, saved := range f.values() {
		_, number := nameAndNumber(saved.value)
		s.savedIn[number] = append(s.savedIn[number], saved.value.stamp.era)
	}
	n.store.resume(n.name, f)
	m.log("%s starts in era %d with %v", n, n.store.clock.era, n.saved().numbers)

	n.store.load(false)
	n.store.watchForPauses(true)
	n.subscribe()
}

// memoryLimit is used up from the start in some runs, apart from the reserve for the first value of each key.
func (s *site) memoryLimit() int {
	if s.model.hasFullMemory && s.name == "near" {
		return 800
	}
	return 0
}

// keepSaving imitates [Exchange.keepSaving].
func (n *modelNode) keepSaving() {
	j, since := &n.store.journal, n.site.model.now-n.wrote
	n.isDue = n.isDue || isNotified(j.due)
	n.urgent = n.urgent || isNotified(j.urgent)
	if n.isDue && (since >= saveEvery || n.urgent && since >= saveRest) {
		n.save(false)
	}
}

func isNotified(signal chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func (n *modelNode) save(isFinal bool) {
	s := n.site
	n.wrote = s.model.now
	n.isDue = false
	n.urgent = false
	if err := n.store.save(n.disk, isFinal); err != nil {
		s.forgetFloors()
		return
	}

	for name, number := range n.holds().numbers {
		if slices.Contains(n.everSaved[name], number) {
			continue
		}
		if s.savedAfter[number] == nil {
			s.savedAfter[number] = map[int]bool{}
		}
		for _, former := range n.everSaved[name] {
			s.savedAfter[number][former] = true
		}
		n.everSaved[name] = append(n.everSaved[name], number)
	}
}

// crash may tear a write.
func (n *modelNode) crash() {
	m := n.site.model
	m.log("%s crashes", n)
	if n.runs() && !n.disk.isFull && m.random.IntN(2) == 0 {
		n.disk.tear = m.random
		_ = n.store.save(n.disk, false)
		n.disk.tear = nil
	}
	n.end()
}

func (n *modelNode) end() {
	held := n.holds()
	n.store = nil
	n.site.forgetLost(held)
}

func (n *modelNode) send(text string) {
	switch {
	case n.store == nil || n.stopBy != 0 || n.view == n.site.views[0]:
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
	switch lot := m.random.IntN(18); {
	case n.store == nil:
		n.start()
	case lot < 2:
		n.crash()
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
	case lot < 15:
		s.cutPower()
	case lot < 16:
		n.disk.isFull = !n.disk.isFull && m.random.IntN(2) == 0
		m.log("the disk of %s is full: %t", n, n.disk.isFull)
	case lot < 17 && s.linkedAt == 0 && !m.hasFullMemory:
		s.linkLocally()
	default:
		n.subscribe()
		s.subscribeIce()
	}
}

// cutPower crashes all nodes, and starts some of them at once.
func (s *site) cutPower() {
	for _, n := range s.nodes {
		if n.store != nil {
			n.crash()
		}
	}
	s.model.run(modelGap)
	for _, n := range s.nodes {
		if s.model.random.IntN(3) > 0 {
			n.start()
		}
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
	if !n.store.isHandedOver() && s.model.now < n.stopBy {
		return
	}

	s.model.log("%s has stopped; its values are taken: %t", n, n.store.taken)
	s.hasLost = s.hasLost || !n.store.taken
	n.save(true)
	held, saved := n.holds(), n.saved()
	if !n.disk.isFull && n.store.journal.unloaded == nil && !saved.equal(held) && !s.model.hasWrongClocks && !s.hasLost {
		s.model.fail("%s has saved %v of %v", n, saved, held)
	}
	n.end()
}

func (s *site) heal() {
	clear(s.cuts)
	s.model.run(9 * time.Second) // pauses and stops end
	for _, n := range s.nodes {
		n.disk.isFull = false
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
		n.servePlain()
		n.keepSaving()
		if m.random.IntN(5) == 0 { // a node learns late that its role has changed
			n.followLeader()
			n.dial()
			n.fillLocalLink()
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
		n.catchUp()
		n.store.setRole(leading, s.term, 0)
	case s.leader != nil && s.reaches(n, s.leader):
		n.heardLeader = s.model.now
		n.catchUp()
		n.store.setRole(following, s.term, 0)
	case silence > time.Second:
		n.store.setRole(alone, s.term, silence)
	}
}

func (n *modelNode) catchUp() {
	if newest := n.site.views[len(n.site.views)-1]; n.view != newest {
		n.view = newest
		n.store.refresh()
		n.store.load(false)
	}
}

// fillLocalLink imitates the leader's part in a link within the cluster.
func (n *modelNode) fillLocalLink() {
	t, hasValues := n.store.Holding(n.site.topic.ID)
	if !hasValues || !n.isLinked() || !n.store.Leads() {
		n.localLink = Reader{}
		return
	}

	values, _ := n.store.Read(nil, &n.localLink, t, everything)
	for _, v := range values {
		n.store.Copy(n.site.copy, v, nil)
	}
}

// plainSubscriber is served by its own node, at its own pace.
type plainSubscriber struct {
	Reader
	got  *state
	pace int // in ticks for each value
}

func (n *modelNode) subscribe() {
	n.plain = append(n.plain, &plainSubscriber{got: newState(), pace: drawOne(n.site.model, []int{1, 3, 20})})
}

func (n *modelNode) servePlain() {
	s := n.site
	t, hasValues := n.store.Holding(s.topic.ID)
	for _, p := range n.plain {
		if !hasValues || int(s.model.now/modelTick)%p.pace != 0 {
			continue
		}

		values, _ := n.store.Read(nil, &p.Reader, t, Batch{Values: 1, Bytes: frameBytes})
		p.got.add(values...)
		for _, v := range values {
			name, number := nameAndNumber(v)
			if floor := n.floor[name]; s == s.model.near && number < floor && !s.mayLose(floor, v) {
				s.model.fail("%s gives out %s, although a majority had saved %d before its start", n, textOf(v), floor)
			}
		}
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
		i, err := n.store.addInlet(other.name, first)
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
	era      era // of the node when it took them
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
			f = &modelFeed{Feed: n.store.SubscriberFeed(s.topic.ID, r.serial)}
			if r.target != nil {
				f.Feed = n.store.LinkFeed(s.topic.ID, r.serial)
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
			f.era = n.store.clock.era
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
		name, number := nameAndNumber(v)
		held := f.node.holds().numbers[name]
		if _, err := f.store.Put(r.target.topic, Value{Tail: v.Tail, Linked: true}, nil); err != nil {
			continue
		}

		m.log("%s gets %s over the link", f.node, textOf(v))
		isFromFile := v.stamp.era != f.era || v.restored
		if isFromFile && number < held && !m.hasWrongClocks && !m.near.doubtful[held] && !m.near.doubtful[number] {
			m.fail("a file has taken %s back from %d to %s", f.node, held, textOf(v))
		}
	}
}
