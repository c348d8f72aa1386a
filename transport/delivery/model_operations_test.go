package delivery

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/backlog"
	"floe/transport/delivery/internal/spool/crashfs"
	"floe/transport/ice/proto"
)

var modelOperations = []struct {
	weight int
	run    func(*model, *modelNode)
	fault  bool
}{
	{weight: 20, run: (*model).publish},
	{weight: 20, run: (*model).take},
	{weight: 12, run: (*model).acknowledge},
	{weight: 6, run: (*model).giveBack},
	{weight: 6, run: (*model).wait},
	{weight: 8, run: (*model).handOver},
	{weight: 2, run: (*model).setAside},
	{weight: 2, run: (*model).replay},
	{weight: 3, run: (*model).throw},
	{weight: 4, run: (*model).addOrRemoveReceiver},
	{weight: 1, run: (*model).removeWhileDown},
	{weight: 1, run: (*model).pruneTopic},
	{weight: 1, run: (*model).moveLink},
	{weight: 3, run: (*model).changePolicy},
	{weight: 4, run: (*model).restart},
	{weight: 1, run: (*model).restartWithoutSpool, fault: true},
	{weight: 2, run: (*model).failDisk, fault: true},
	{weight: 3, run: (*model).cutPower, fault: true},
	{weight: 1, run: (*model).salvage, fault: true},
}

// step runs a drawn operation on a drawn node.
func (m *model) step() {
	var lots []func(*model, *modelNode)
	for _, op := range modelOperations {
		if op.fault && !m.faulty {
			continue
		}
		for range op.weight {
			lots = append(lots, op.run)
		}
	}

	run := drawOne(m, lots...)
	run(m, drawOne(m, m.nodes...))
	virtual.Wait()
}

func (m *model) publish(n *modelNode) {
	topic := drawOne(m, modelTopics...)
	for range 1 + m.random.IntN(8) {
		number := len(m.events)
		e := modelEvent{published: time.Now(), durable: m.policy(topic).Durable}
		err := n.hub.Topic(topic).PublishAndConfirm(m.t.Context(), numberedEvent(number, drawOne(m, 8, 8, 100, 2000)))
		m.log("%s: publish %d on %s: %v", n, number, topic, err)
		m.checkError(err)
		m.notePublished(topic, e, err == nil && n.hasPower())
	}
}

// checkError fails the test for an error that no fault can explain.
func (m *model) checkError(err error) {
	if errors.Is(err, backlog.ErrNotCopied) {
		m.t.Fatal(err)
	}
	if err != nil && !m.faulty {
		m.t.Fatalf("without a fault: %v", err)
	}
}

func (m *model) someSenders(n *modelNode) (some []*modelSender) {
	for _, s := range n.openSenders() {
		if m.oneIn(2) {
			some = append(some, s)
		}
	}
	return some
}

func (m *model) take(n *modelNode) {
	for _, s := range m.someSenders(n) {
		s.take(drawOne(m, 1, 3, 10, 100))
	}
}

func (m *model) acknowledge(n *modelNode) {
	for _, s := range m.someSenders(n) {
		all := m.oneIn(3)
		s.acknowledge(func() bool { return all || m.oneIn(2) })
	}
}

func (m *model) giveBack(n *modelNode) {
	for _, s := range m.someSenders(n) {
		s.returnFrom(m.random.IntN(len(s.held) + 1))
	}
}

func (m *model) wait(*modelNode) {
	time.Sleep(drawOne(m, 10*time.Millisecond, 300*time.Millisecond, 1500*time.Millisecond, 4*time.Second))
}

// setAside leaves the events owed, because they are replayed later.
func (m *model) setAside(n *modelNode) {
	for _, s := range m.someSenders(n) {
		if !s.account.isGroup() || len(s.held) == 0 {
			continue
		}

		s.log("sets aside", s.held[:1])
		err := s.receiver.TrySetAside([]Refusal{{s.held[0], errors.New("refused")}})
		m.checkError(err)
		if err == nil {
			s.held = s.held[1:]
		}
	}
}

// throw leaves the events owed too, unless the node has no room for them.
func (m *model) throw(n *modelNode) {
	for _, s := range m.someSenders(n) {
		if s.account.isGroup() || s.account.Link || len(s.held) == 0 || !s.receiver.Durable() {
			continue
		}

		i := m.random.IntN(len(s.held))
		s.log("throws on", s.held[i:i+1])
		if !n.hasSpareRoom() {
			delete(s.account.owed, s.numbers[s.held[i]])
		}
		s.receiver.Reject(Failure{Unwilling, errors.New("the database is down")}, s.held[i])
		s.held = slices.Delete(s.held, i, i+1)
	}
}

// replay brings all receivers back, as an operator would, and delivers what the node has set aside.
func (m *model) replay(n *modelNode) {
	if !n.hasSetAside() {
		return
	}
	m.restoreReceivers()
	m.replayOrphans(n)

	_, err := n.hub.GiveFailed(func(_ string, lines []byte) error {
		for line := range strings.Lines(string(lines)) {
			name, operation, _ := strings.Cut(strings.TrimSpace(line), " ")
			if err := m.redeliver(n, m.accountNamed(name), operation); err != nil {
				return err
			}
		}
		return nil
	})

	m.checkError(err)
	if err != nil {
		m.noteFault()
	}
}

func (m *model) redeliver(n *modelNode, a *account, operation string) error {
	ev := event(operation, nil)
	m.log("%s: redeliver %d to %s", n, modelNumber(ev), a)
	return n.hub.Topic(a.topic).Redeliver(m.t.Context(), a.Recipient, ev)
}

func (m *model) moveLink(*modelNode) {
	a := m.accountNamed(drawOne(m, "topic.link1", "topic.link2"))
	if !a.exists {
		return
	}

	for _, n := range m.nodes {
		for _, s := range n.openSenders() {
			if s.account == a {
				s.returnOrdinary()
			}
		}
	}

	m.log("move %s", a)
	target := &topics.Remote{Identity: a.Identity, Proxy: fmt.Append(nil, len(m.steps))}
	m.commit(fsm.Link{From: a.topic, Remote: target, Replace: true})
}

// changePolicy leaves the topic "a" durable, because its queue groups need that.
func (m *model) changePolicy(*modelNode) {
	topic := drawOne(m, modelTopics...)
	maxAge := drawOne(m, 3*time.Second, time.Hour, time.Hour)
	m.setPolicy(fsm.Policy{Pattern: topic, Durable: topic == "a" || m.oneIn(3), MaxAge: maxAge})
}

func (m *model) makeTopicsDurable() {
	for _, topic := range modelTopics {
		m.setPolicy(fsm.Policy{Pattern: topic, Durable: true})
	}
}

func (m *model) setPolicy(p fsm.Policy) {
	m.log("policy %s", p)
	m.commit(fsm.SetPolicy{Policy: p})
}

func (m *model) restart(n *modelNode) {
	m.log("%s: restart", n)
	n.stop()
	n.start(modelSpoolBytes)
}

func (m *model) restartWithoutSpool(n *modelNode) {
	m.log("%s: restart without a spool", n)
	n.stop()
	n.start(0)
}

// useDisk runs an operation that is likely to need the node's disk.
func (m *model) useDisk(n *modelNode) {
	run := drawOne(m, m.publish, m.take, m.wait, m.handOver, m.takeOver)
	run(n)
	virtual.Wait()
}

func (m *model) failDisk(n *modelNode) {
	op := drawOne(m, crashfs.Open, crashfs.Read, crashfs.Write, crashfs.Sync, crashfs.Rename, crashfs.Remove)
	m.log("%s: disk operation %d fails", n, op)
	n.disk.On(op, func(string) error { return syscall.EIO })

	m.useDisk(n)
	m.useDisk(n)

	m.log("%s: the disk works again", n)
	n.disk.On(op, nil)
	m.noteFault()
}

// cutPower cuts the power at once, or at one of the next changes to the disk.
func (m *model) cutPower(n *modelNode) {
	disk := n.disk
	seed := m.random.Uint64()
	cut := func() { n.afterCut.CompareAndSwap(nil, disk.Crash(rand.New(rand.NewPCG(seed, 0)))) }

	if !m.oneIn(3) {
		left := 1 + m.random.IntN(12)
		m.log("%s: the power will fail after %d changes", n, left)
		var cutting sync.Mutex // no later change may be confirmed while the disk is copied
		disk.On(crashfs.Changed, func(string) error {
			cutting.Lock()
			defer cutting.Unlock()
			left--
			if left == 0 {
				cut()
			}
			return nil
		})
		run := drawOne(m, m.useDisk, m.useDisk, m.restart)
		run(n)
		disk.On(crashfs.Changed, nil)
	}

	m.log("%s: start after a power cut", n)
	cut()
	n.kill()
	n.disk = n.afterCut.Swap(nil)
	n.start(modelSpoolBytes)
	m.noteFault()
}

// salvage replaces a node's disk, and replays the durable backlogs of the old one.
func (m *model) salvage(n *modelNode) {
	m.log("%s: salvage", n)
	old := n.disk.Crash(nil)
	n.kill()
	n.disk = crashfs.New()
	n.start(modelSpoolBytes)
	m.restoreReceivers()
	m.noteFault()

	backlogs, err := salvageBacklogs(old)
	m.log("found %d backlogs: %v", len(backlogs), err) // an unused spool has no manifest
	for _, b := range backlogs {
		_, err := b.Each(func(_ time.Time, e proto.Event) error {
			return m.redeliver(n, m.accountNamed(b.To.Identity.Name), string(e.Operation))
		})
		if err != nil {
			m.t.Fatal(err)
		}
	}
}
