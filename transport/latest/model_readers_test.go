package latest

import (
	"slices"
	"time"
)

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
		f.inFlight = f.Take(1+m.random.IntN(5), frameBytes)
		if f.inFlight != nil {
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
