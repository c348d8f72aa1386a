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
