package delivery

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
	"floe/transport/ice/proto"
)

const modelSpoolBytes = 64 << 20

// modelNode is a real hub that can be restarted on its disk. It implements Opener.
type modelNode struct {
	model *model
	name  string
	dir   string // for failed events, which are not on the simulated disk
	disk  *crashfs.FS
	// afterCut is what a power cut has left of the disk. The hub still runs then, but its confirmations do not count.
	afterCut atomic.Pointer[crashfs.FS]

	hub     *Hub
	kill    func()
	senders sync.Map // by *account
}

func newModelNode(m *model, name string) *modelNode {
	n := &modelNode{model: m, name: name, dir: m.t.TempDir(), disk: crashfs.New()}
	n.start(modelSpoolBytes)
	return n
}

func (n *modelNode) String() string { return n.name }

func (n *modelNode) hasSpareRoom() bool { return n.hub.budget.config.SpoolBytes > 0 }

func (n *modelNode) hasPower() bool { return n.afterCut.Load() == nil }

func (n *modelNode) start(spoolBytes int64) {
	m := n.model
	config := BudgetConfig{SpoolDir: n.dir, SpoolBytes: spoolBytes, Sync: time.Second, Memory: drawOne[int64](m, 128<<10, 8<<20)}
	budget := openBudgetOn(m.t, config, n.disk)
	record := func(_ string, to Recipient, _ time.Time, e proto.Event) []byte {
		return fmt.Appendf(nil, "%s %s\n", to.Identity.Name, e.Operation)
	}
	hub := New(Config{Cluster: m.cluster, Opener: n, Budget: budget, Record: record})

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { hub.Run(ctx) })
	n.hub = hub
	n.kill = func() {
		budget.Close()
		cancel()
		running.Wait()
	}
	m.t.Cleanup(n.kill)

	hub.Resume()
	virtual.Wait()
}

func (n *modelNode) stop() {
	for _, s := range n.openSenders() {
		s.returnOrdinary()
	}
	n.hub.Suspend()
	n.hub.Save(context.Background())
	n.kill()
}

func (n *modelNode) Subscriber(r *Receiver, _ *topics.Topic, s *topics.Subscription) Sender {
	return n.open(r, s.Identity)
}

func (*modelNode) HandoverNote(string) []byte { return nil }

func (n *modelNode) Link(r *Receiver, _ *topics.Topic, l *topics.Link) Sender {
	return n.open(r, l.Remote.Identity)
}

func (n *modelNode) open(r *Receiver, id topics.Identity) Sender {
	s := &modelSender{model: n.model, node: n, account: n.model.accountNamed(id.Name), receiver: r, numbers: map[*Event]int{}}
	n.senders.Store(s.account, s)
	return s
}

func (n *modelNode) openSenders() (open []*modelSender) {
	for _, a := range n.model.accounts {
		found, _ := n.senders.Load(a)
		if s, ok := found.(*modelSender); ok && !s.closed.Load() {
			open = append(open, s)
		}
	}
	return open
}

// modelSender takes events only after Ready, so that a lost wake-up leaves events owed.
type modelSender struct {
	model    *model
	node     *modelNode
	account  *account
	receiver *Receiver

	ready, closed atomic.Bool
	held          []*Event
	numbers       map[*Event]int // of those, which may be placeholders
}

func (s *modelSender) Ready(*Burst) { s.ready.Store(true) }
func (s *modelSender) Urge()        {}
func (s *modelSender) Close()       { s.closed.Store(true) }

func (s *modelSender) Recall() {
	if s.receiver.Durable() {
		s.returnFrom(0)
	}
}

func (s *modelSender) take(limit int) {
	if !s.ready.Swap(false) {
		return
	}

	taken := s.receiver.Take(nil, limit, 1<<20)
	for i, ev := range taken {
		taken[i] = s.receiver.Unload(ev)
		s.numbers[taken[i]] = modelNumber(ev)
	}
	s.log("takes", taken)
	s.held = append(s.held, taken...)

	if !s.receiver.Rest() {
		s.ready.Store(true)
	}
	virtual.Wait()
}

// acknowledge completes the held events that are chosen.
func (s *modelSender) acknowledge(chosen func() bool) {
	var done, kept []*Event
	for _, ev := range s.held {
		if chosen() {
			done = append(done, ev)
		} else {
			kept = append(kept, ev)
		}
	}
	s.held = kept

	s.log("acknowledges", done)
	for _, ev := range done {
		if loaded, err := s.receiver.Load(ev); err == nil && modelNumber(loaded) != s.numbers[ev] { // the disk may fail
			s.model.t.Errorf("event %d was read again as %d", s.numbers[ev], modelNumber(loaded))
		}
		s.model.noteReceived(s.account, s.numbers[ev])
		s.receiver.DoneWith(ev)
	}
}

// returnFrom returns the held events from the i-th on. A sender needs no wake-up for events that it has returned.
func (s *modelSender) returnFrom(i int) {
	if i == len(s.held) {
		return
	}

	s.log("returns", s.held[i:])
	s.receiver.Return(s.held[i:])
	s.held = s.held[:i]
	s.ready.Store(true)
}

// returnOrdinary precedes the end of the sender, which may lose ordinary events in flight.
func (s *modelSender) returnOrdinary() {
	if slices.ContainsFunc(s.held, func(ev *Event) bool { return !s.model.events[s.numbers[ev]].durable }) {
		s.returnFrom(0)
	}
}

func (s *modelSender) log(verb string, events []*Event) {
	var numbers []int
	for _, ev := range events {
		numbers = append(numbers, s.numbers[ev])
	}
	if len(numbers) > 0 {
		s.model.log("%s: %s %s %v", s.node, s.account, verb, numbers)
	}
}

func modelNumber(ev *Event) int {
	number, err := strconv.Atoi(string(ev.Parts().Operation))
	if err != nil {
		panic(err)
	}
	return number
}

func modelNumbers(events []*Event) (numbers []int) {
	for _, ev := range events {
		numbers = append(numbers, modelNumber(ev))
	}
	return numbers
}
