package delivery

import (
	"bytes"
	"maps"
	"slices"

	"floe/fsm"
	"floe/topics"
)

func (m *model) addOrRemoveReceiver(*modelNode) {
	for _, a := range m.accounts {
		if !a.exists && !m.oneIn(3) {
			m.addReceiver(a)
			return
		}
	}
	m.removeAnyReceiver()
}

func (m *model) addReceiver(a *account) {
	m.log("add %s to %s", a, a.topic)
	switch {
	case a.Link:
		m.commit(fsm.Link{From: a.topic, Remote: &topics.Remote{Identity: a.Identity}})
	case a.isGroup():
		m.commit(fsm.AddGroup{Topic: a.topic, Name: a.Identity.Name})
	default:
		m.commit(fsm.Subscribe{Topic: a.topic, Subscription: topics.Subscription{Identity: a.Identity}})
	}
	a.exists = true
}

func (m *model) restoreReceivers() {
	m.makeTopicsDurable()
	for _, a := range m.accounts {
		if !a.exists {
			m.addReceiver(a)
		}
	}
}

func (m *model) removeAnyReceiver() {
	if a := drawOne(m, m.accounts...); a.exists {
		drawOne(m, m.removeByName, m.prune, m.reap)(a)
	}
}

func (m *model) removeWhileDown(n *modelNode) {
	m.log("%s: stop", n)
	n.stop()
	m.down = n
	for range 1 + m.random.IntN(3) {
		m.addOrRemoveReceiver(n)
	}

	m.log("%s: start", n)
	m.down = nil
	n.start(modelSpoolBytes)
}

func (a *account) removal() fsm.Op {
	switch {
	case a.Link:
		return fsm.Unlink{From: a.topic, Target: a.Identity}
	case a.isGroup():
		return fsm.DropGroup{Topic: a.topic, Name: a.Identity.Name}
	}
	return fsm.Unsubscribe{Topic: a.topic, Identity: a.Identity}
}

func (m *model) removeByName(a *account) {
	m.log("remove %s by name", a)
	m.commit(a.removal())
	m.noteRemoved(a)
	clear(a.owed)
}

func (m *model) prune(a *account) {
	m.log("prune %s", a)
	m.commit(fsm.Batch{Ops: []fsm.Op{a.removal()}})
	m.noteRemoved(a)
}

// pruneTopic creates the topic again at once, under a new id.
func (m *model) pruneTopic(*modelNode) {
	topic := drawOne(m, modelTopics...)
	m.log("prune topic %s", topic)
	m.commit(fsm.Batch{Ops: []fsm.Op{fsm.DestroyTopic{Name: topic}}})
	m.commit(fsm.CreateTopic{Name: topic})
	for _, a := range m.accounts {
		if a.topic == topic {
			m.noteRemoved(a)
		}
	}
}

func (m *model) reap(a *account) {
	if a.isGroup() {
		return
	}

	g := m.cluster.View().Graph
	verdict := fsm.Verdict{Topic: g.ID(a.topic), Identity: a.Identity}
	if a.Link {
		verdict.Serial = g.FindLink(a.topic, a.Identity).Serial
	} else {
		verdict.Serial = g.FindSubscription(a.topic, a.Identity).Serial
	}
	m.log("reap %s", a)
	m.commit(fsm.Reap{Verdicts: []fsm.Verdict{verdict}})
	m.noteRemoved(a)

	lacksRoom := func(n *modelNode) bool { return !n.hasSpareRoom() }
	if a.Identity.Name == modelUUID || slices.ContainsFunc(m.nodes, lacksRoom) {
		clear(a.owed)
	}
}

// noteRemoved cancels the debts that were not confirmed as durable.
func (m *model) noteRemoved(a *account) {
	a.exists = false
	maps.DeleteFunc(a.owed, func(number int, _ bool) bool { return !m.events[number].durable })
}

func (n *modelNode) orphanedEvents() int { return n.hub.OrphanedEvents() }

func (n *modelNode) hasSetAside() bool { return n.hub.FailedEvents()+n.orphanedEvents() > 0 }

func (m *model) replayOrphans(n *modelNode) {
	orphans, err := n.hub.Orphans(m.t.Context())
	m.checkError(err)
	for _, o := range orphans {
		m.checkReadable(n, o)
		events, err := n.hub.ReplayOrphan(o.ID)
		m.log("%s: replay %d events to %s: %v", n, events, o.To.Identity.Name, err)
		m.checkError(err)
	}
}

// checkReadable reads an orphan in parts, which must have as many lines as it has events.
func (m *model) checkReadable(n *modelNode, o Orphan) {
	var position int64
	events := 0
	for last := false; !last; {
		lines, end, err := n.hub.ReadOrphan(m.t.Context(), o.ID, position, drawOne(m, 1, 3000, 1<<20))
		if err != nil {
			m.checkError(err)
			return
		}
		position += int64(len(lines))
		events += bytes.Count(lines, []byte("\n"))
		last = end
	}
	if events != o.Events && !m.faulty {
		m.t.Errorf("%s: read %d events of %+v", n, events, o)
	}
}
