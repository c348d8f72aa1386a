package delivery

import (
	"maps"
	"slices"
	"time"

	"floe/fsm"
)

// modelSettleTime is long enough for a hub to recover from a failed disk, and to delete what it has delivered.
const modelSettleTime = 15 * time.Second

// deliverAll lets the receivers acknowledge everything. A restart could hide a lost wake-up, so only the nodes without a
// spool get one, after they have delivered their backlogs.
func (m *model) deliverAll() {
	m.log("deliver all")
	for _, topic := range modelTopics {
		m.setPolicy(fsm.Policy{Pattern: topic, Durable: m.policy(topic).Durable, MaxAge: time.Hour})
	}
	time.Sleep(modelSettleTime)

	for _, n := range m.nodes {
		m.drain(n)
		time.Sleep(time.Second) // for the events that are being set aside
		if !n.hasSetAside() {
			continue
		}

		if n.hub.budget.config.SpoolBytes == 0 {
			m.restart(n)
		}
		m.replay(n)
		m.drain(n)
	}
	time.Sleep(modelSettleTime)
}

func (m *model) drain(n *modelNode) {
	for range 1000 {
		for _, s := range n.openSenders() {
			s.take(1000)
			s.acknowledge(func() bool { return true })
		}
		if waiting, inFlight := n.hub.Backlog(); waiting+inFlight == n.orphanedEvents() {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	m.t.Errorf("%s does not deliver %+v", n, n.hub.budget.Stats().Backlogs)
}

func (m *model) checkNothingIsLeft() {
	for _, a := range m.accounts {
		if len(a.owed) > 0 {
			m.t.Errorf("%s never got the events %v", a, slices.Sorted(maps.Keys(a.owed)))
		}
	}

	for _, n := range m.nodes {
		if stats := n.hub.budget.Stats(); stats.Memory != 0 || stats.Spool != 0 {
			m.t.Errorf("%s still uses %d bytes of memory and %d of its spool", n, stats.Memory, stats.Spool)
		}
	}
}
