package delivery

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery/internal/backlog"
)

func (m *model) handOver(n *modelNode) { m.moveBacklogs(n, m.otherThan(n)) }

func (m *model) takeOver(n *modelNode) { m.moveBacklogs(m.otherThan(n), n) }

func (m *model) otherThan(n *modelNode) *modelNode {
	others := slices.DeleteFunc(slices.Clone(m.nodes), func(other *modelNode) bool { return other == n })
	return drawOne(m, others...)
}

// moveBacklogs hands over a few batches, or all.
func (m *model) moveBacklogs(giver, taker *modelNode) {
	m.log("%s: hand over to %s", giver, taker)
	resume := giver.hub.Pause()
	defer resume()

	for range drawOne(m, 1, 3, 100) {
		parcels, err := giver.hub.Peek(m.t.Context(), drawOne(m, 2, 10, 1000), drawOne(m, 3000, 1<<20))
		m.log("%s: peek: %v", giver, err)
		m.checkError(err)
		if err != nil || len(parcels) == 0 {
			return
		}

		parcels = m.transmit(giver, parcels)
		if m.oneIn(4) {
			disturb := drawOne(m, m.publish, m.wait, m.expireOldEvents, m.overflowQueues, m.addOrRemoveReceiver)
			disturb(giver)
			virtual.Wait()
		}

		move := m.moveOrdinary
		if parcels[0].Durable {
			move = m.moveDurable
		}
		if !move(giver, taker, parcels) {
			return
		}
	}
}

// transmit returns the parcels as another process would get them.
func (m *model) transmit(giver *modelNode, parcels []Parcel) (copies []Parcel) {
	older := m.oneIn(2)
	for _, p := range parcels {
		p.Giver = giver.name
		p.Older = map[uint64]bool{}
		for _, share := range p.Shares {
			m.log("  for %q: %v", share.Label, modelNumbers(p.Events[share.From:share.To]))
			p.Older[share.Serial] = older
		}

		p.Events = slices.Clone(p.Events)
		for i, ev := range p.Events {
			p.Events[i] = &Event{Tail: bytes.Clone(ev.Tail)}
		}
		copies = append(copies, p)
	}
	return copies
}

// expireOldEvents lowers a topic's maximum age until the hubs have applied it.
func (m *model) expireOldEvents(*modelNode) {
	topic := drawOne(m, modelTopics...)
	usual := m.policy(topic)
	usual.Pattern = topic
	short := usual
	short.MaxAge = drawOne(m, 2*time.Second, 10*time.Second)

	m.setPolicy(short)
	time.Sleep(policyCheck + time.Millisecond)
	m.setPolicy(usual)
}

// overflowQueues drops ordinary events, unless they are owed.
func (m *model) overflowQueues(n *modelNode) {
	if !m.faulty {
		return
	}

	m.log("%s: the queues overflow", n)
	n.hub.SetQueue(Limits{Events: 2, Policy: DropOldest})
	m.publish(n)
	n.hub.SetQueue(Limits{})
}

func (m *model) moveDurable(giver, taker *modelNode, parcels []Parcel) (moved bool) {
	responseIsLost := m.faulty && m.oneIn(15)
	moved = m.adopt(taker, parcels) && !responseIsLost && m.release(giver)
	if !moved {
		m.noteFault()
	}
	return moved
}

func (m *model) moveOrdinary(giver, taker *modelNode, parcels []Parcel) (moved bool) {
	if !m.release(giver) {
		return false
	}
	if m.oneIn(5) {
		m.log("%s: put back", giver)
		giver.hub.PutBack()
		return false
	}
	return m.adopt(taker, parcels)
}

func (m *model) adopt(taker *modelNode, parcels []Parcel) (confirmed bool) {
	_, err := taker.hub.Adopt(m.t.Context(), parcels)
	m.log("%s: adopt: %v", taker, err)
	m.checkError(err)
	return err == nil && taker.hasPower()
}

func (m *model) release(giver *modelNode) (released bool) {
	err := giver.hub.Release(m.t.Context())
	m.log("%s: release: %v", giver, err)
	if !errors.Is(err, backlog.ErrChanged) {
		m.checkError(err)
	}
	return err == nil
}
