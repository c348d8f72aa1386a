package delivery

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
	"floe/transport/ice/proto"
)

const (
	windowMemory = 16 << 20
	jobBytes     = 100_000
)

// holdingSender takes events up to its window, and holds them until the test answers them. Like the sender of an Ice
// subscriber, it continues by itself only if its own window was full.
type holdingSender struct {
	r *Receiver

	mu      sync.Mutex
	window  int
	held    []*Event
	blocked bool
	stalled bool // it writes nothing
}

func (s *holdingSender) Urge()  {}
func (s *holdingSender) Close() {}

func (s *holdingSender) Ready(*Burst) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fill()
}

func (s *holdingSender) fill() {
	for {
		for _, ev := range s.r.Take(nil, s.window-len(s.held), math.MaxInt) {
			if !s.stalled {
				ev = s.r.Unload(ev)
			}
			s.held = append(s.held, ev)
		}
		s.blocked = len(s.held) >= s.window
		if s.blocked || s.r.Rest() {
			return
		}
	}
}

func (s *holdingSender) setWindow(events int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.window = events
	s.fill()
}

// answer confirms up to n events, and returns their number.
func (s *holdingSender) answer(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n = min(n, len(s.held))
	for _, ev := range s.held[:n] {
		s.r.DoneWith(ev)
	}
	s.held = slices.Delete(s.held, 0, n)
	if s.blocked {
		s.fill()
	}
	return n
}

// holds returns the number of events in flight, once the node is idle.
func (s *holdingSender) holds() int {
	virtual.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.held)
}

func (s *holdingSender) first() *Event {
	s.holds()
	return s.held[0]
}

// windowRun is a node with windowMemory. Its senders begin with a window of 0.
type windowRun struct {
	*Hub
	t       *testing.T
	g       *fakeGroup
	config  BudgetConfig
	disk    *crashfs.FS
	senders sync.Map // by topic
}

func (n *windowRun) Subscriber(r *Receiver, t *topics.Topic, _ *topics.Subscription) Sender {
	s := &holdingSender{r: r}
	n.senders.Store(t.Name, s)
	return s
}

func (*windowRun) HandoverNote(string) []byte { return nil }

func (n *windowRun) Link(r *Receiver, t *topics.Topic, _ *topics.Link) Sender {
	return n.Subscriber(r, t, nil)
}

func withWindowRun(t *testing.T, test func(*testing.T, *windowRun)) {
	virtual.Test(t, func(t *testing.T) {
		n := &windowRun{t: t, g: newGroup(), disk: crashfs.New()}
		n.config = BudgetConfig{Memory: windowMemory, SpoolDir: "spool", SpoolBytes: 1 << 30, Sync: time.Second}
		n.start()
		test(t, n)
	})
}

func (n *windowRun) start() {
	n.Hub = start(n.t, Config{Cluster: n.g, Opener: n, Budget: openBudgetOn(n.t, n.config, n.disk)})
	n.Resume()
}

// restart leaves all backlogs on disk. Reads then take some time, so that the receivers get their turns in a fixed order.
func (n *windowRun) restart() {
	n.budget.Close()
	n.start()
	n.disk.On(crashfs.Read, func(string) error {
		time.Sleep(10 * time.Microsecond)
		return nil
	})
}

func (n *windowRun) sender(topic string) *holdingSender {
	s, found := n.senders.Load(topic)
	if !found {
		n.t.Fatalf("topic %q has no receiver", topic)
	}
	return s.(*holdingSender)
}

// receiverKind gives a topic its only receiver.
type receiverKind func(g *fakeGroup, topic string)

func makeDurable(g *fakeGroup, topic string) {
	g.Commit(fsm.SetPolicy{Policy: fsm.Policy{Pattern: topic, Durable: true}})
}

func ordinarySubscriber(g *fakeGroup, topic string) { g.subscribe(topic, "s") }

func durableSubscriber(g *fakeGroup, topic string) {
	makeDurable(g, topic)
	g.subscribe(topic, "s")
}

func queueGroup(g *fakeGroup, topic string) {
	makeDurable(g, topic)
	g.Commit(fsm.AddGroup{Topic: topic, Name: "g"})
}

// backlog creates a topic with a receiver, and publishes events of a size to it.
func (n *windowRun) backlog(topic string, kind receiverKind, events, size int) *holdingSender {
	n.t.Helper()
	n.g.create(topic)
	kind(n.g, topic)
	for range events {
		n.publish(topic, strings.Repeat("x", size))
	}
	return n.sender(topic)
}

func (n *windowRun) publish(topic, operation string) {
	n.t.Helper()
	if err := n.Topic(topic).PublishAndConfirm(n.t.Context(), event(operation, nil)); err != nil {
		n.t.Fatal(err)
	}
}

// crowd fills half of the memory with an event in flight.
func (n *windowRun) crowd() {
	var mu sync.Mutex
	q := n.budget.NewQueue(Limits{}, Owner{Lock: &mu, Changed: func() {}})
	mu.Lock()
	defer mu.Unlock()
	q.Offer(&Event{Tail: make([]byte, windowMemory/2)}, n.budget.Now())
	q.Take(nil, 1, 0)
}

// drain answers all events at once, for at most a time, and returns their number.
func (s *holdingSender) drain(within time.Duration) (answered int) {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(time.Millisecond) {
		for s.holds() > 0 {
			answered += s.answer(math.MaxInt)
		}
	}
	return answered
}

func TestSlowReceiversStayWithinTheMemoryAndDelayNoOther(t *testing.T) {
	for name, kind := range map[string]receiverKind{"groups": queueGroup, "subscribers": durableSubscriber} {
		t.Run(name, func(t *testing.T) {
			withWindowRun(t, func(t *testing.T, run *windowRun) {
				const events = 60
				slow := []string{"a", "b", "c", "d"}
				for _, topic := range append(slow, "fast") {
					run.backlog(topic, kind, events, jobBytes)
				}
				run.restart()

				for _, topic := range slow {
					run.sender(topic).setWindow(events)
				}
				answered := 0
				for range 10 {
					time.Sleep(time.Second)
					for _, topic := range slow {
						answered += run.sender(topic).answer(1)
					}
					virtual.Wait()
					if used, limit := run.budget.Memory(); used > limit {
						t.Fatalf("%d bytes are in memory, and the limit is %d", used, limit)
					}
				}

				run.sender("fast").setWindow(5)
				if got := run.sender("fast").drain(50 * time.Millisecond); got != events {
					t.Errorf("the fast receiver got %d of %d events", got, events)
				}
				for _, topic := range slow {
					answered += run.sender(topic).drain(50 * time.Millisecond)
				}
				if want := len(slow) * events; answered != want {
					t.Errorf("the slow receivers got %d of %d events", answered, want)
				}
			})
		})
	}
}

func TestReceiversThatAnswerOnlyCompleteBatchesDoNotBlockEachOther(t *testing.T) {
	for name, kind := range map[string]receiverKind{"groups": queueGroup, "subscribers": durableSubscriber} {
		t.Run(name, func(t *testing.T) {
			withWindowRun(t, func(t *testing.T, run *windowRun) {
				const batch = 50
				names := []string{"a", "b", "c", "d", "e", "f"}
				for _, topic := range names {
					run.backlog(topic, kind, 1, jobBytes).setWindow(batch)
				}
				for range batch - 1 {
					for _, topic := range names {
						run.publish(topic, strings.Repeat("x", jobBytes))
					}
				}

				time.Sleep(time.Second)
				if used, limit := run.budget.Memory(); used > limit/8*5 {
					t.Errorf("%d bytes are in memory, and the limit is %d", used, limit)
				}
				for _, topic := range names {
					if got := run.sender(topic).answer(math.MaxInt); got != batch {
						t.Errorf("the batch of %q has %d events, want %d", topic, got, batch)
					}
				}
				if used, _ := run.budget.Memory(); used != 0 {
					t.Errorf("%d bytes stay in memory", used)
				}
			})
		})
	}
}

func TestOnlyLargeDurableEventsLeaveMemoryAndOnlyIfItIsShort(t *testing.T) {
	for name, test := range map[string]struct {
		kind                      receiverKind
		size                      int
		spareMemory, traced, want bool
	}{
		"group":               {kind: queueGroup, size: jobBytes, want: true},
		"durable subscriber":  {kind: durableSubscriber, size: 1 << 10, want: true},
		"small event":         {kind: queueGroup, size: 900},
		"memory to spare":     {kind: queueGroup, size: windowMemory / 8 * 3, spareMemory: true},
		"traced":              {kind: queueGroup, size: jobBytes, traced: true},
		"ordinary subscriber": {kind: ordinarySubscriber, size: jobBytes},
	} {
		t.Run(name, func(t *testing.T) {
			withWindowRun(t, func(t *testing.T, run *windowRun) {
				s := run.backlog("a", test.kind, 1, 1)
				s.setWindow(1)
				s.drain(time.Millisecond)
				if !test.spareMemory {
					run.crowd()
				}
				if test.traced {
					run.Topic("a").Trace(1)
				}

				run.publish("a", strings.Repeat("x", test.size))
				if got := s.first().core().IsPlaceholder(); got != test.want {
					t.Errorf("the event has left memory: %t, want %t", got, test.want)
				}
			})
		})
	}
}

// jobs publishes different events to the group of a new topic "a". It returns their operations.
func (n *windowRun) jobs(events int) (operations []string) {
	n.g.create("a")
	queueGroup(n.g, "a")
	for i := range events {
		operations = append(operations, fmt.Sprint(i, strings.Repeat("x", jobBytes+i)))
		n.publish("a", operations[i])
	}
	return operations
}

func (s *holdingSender) wantLoaded(t *testing.T, operations []string) {
	t.Helper()
	if got := s.holds(); got != len(operations) {
		t.Fatalf("%d events are in flight, want %d", got, len(operations))
	}
	for i, held := range slices.Backward(s.held) {
		ev, err := s.r.Load(held)
		if err != nil || ev == held || string(ev.Parts().Operation) != operations[i] {
			t.Fatalf("event %d was not read again: %v", i, err)
		}
		if ev.core().Checksum() != held.core().Checksum() {
			t.Errorf("event %d and its placeholder differ in their checksums", i)
		}
	}
}

func TestUnloadedEventsAreReadAgainAndSurviveAReturnAndARestart(t *testing.T) {
	withWindowRun(t, func(t *testing.T, run *windowRun) {
		run.crowd()
		operations := run.jobs(60) // several segments
		s := run.sender("a")
		s.setWindow(100)
		time.Sleep(time.Second)
		s.answer(20)
		time.Sleep(time.Minute) // the answered events are deleted
		s.wantLoaded(t, operations[20:])

		returned := s.held
		s.held = nil
		s.r.Return(returned)
		if _, err := s.r.Load(returned[0]); err == nil {
			t.Error("an event was loaded although it is not in flight")
		}
		s.setWindow(100)
		s.wantLoaded(t, operations[20:])

		run.restart()
		run.crowd()
		run.sender("a").setWindow(100)
		time.Sleep(time.Second)
		run.sender("a").wantLoaded(t, operations[20:])
	})
}

func TestUnloadedEventIsNotSetAsideWhileItCannotBeRead(t *testing.T) {
	withWindowRun(t, func(t *testing.T, run *windowRun) {
		run.crowd()
		operations := run.jobs(1)
		s := run.sender("a")
		s.setWindow(1)
		run.disk.On(crashfs.Read, func(string) error { return syscall.EIO })
		if err := s.r.TrySetAside([]Refusal{{s.first(), errors.New("no")}}); !errors.Is(err, syscall.EIO) {
			t.Errorf("got %v, want the error of the read", err)
		}

		run.disk.On(crashfs.Read, nil)
		s.wantLoaded(t, operations)
	})
}

func TestOnlyOneGroupAtATimeReadsEventsToSetThemAside(t *testing.T) {
	withWindowRun(t, func(t *testing.T, run *windowRun) {
		run.crowd()
		var senders []*holdingSender
		for _, topic := range []string{"a", "b", "c"} {
			s := run.backlog(topic, queueGroup, 1, jobBytes)
			s.setWindow(1)
			senders = append(senders, s)
		}
		var recorded atomic.Int32
		slow := make(chan struct{})
		run.Hub.config.Record = func(string, Recipient, time.Time, proto.Event) []byte {
			recorded.Add(1)
			<-slow
			return nil
		}

		var all sync.WaitGroup
		for _, s := range senders {
			refused := []Refusal{{s.first(), errors.New("no")}}
			all.Go(func() { _ = s.r.TrySetAside(refused) }) // it fails without a line
		}
		virtual.Wait()
		if got := recorded.Load(); got != 1 {
			t.Errorf("%d events are recorded at once", got)
		}

		close(slow)
		all.Wait()
		if got := recorded.Load(); got != 3 {
			t.Errorf("%d of 3 events were recorded", got)
		}
	})
}

func TestEventInMemoryIsLoadedWithoutTheDisk(t *testing.T) {
	withWindowRun(t, func(t *testing.T, run *windowRun) {
		s := run.backlog("a", queueGroup, 1, jobBytes)
		s.setWindow(1)
		run.disk.On(crashfs.Read, func(string) error { return syscall.EIO })
		if ev, err := s.r.Load(s.first()); err != nil || ev != s.first() {
			t.Errorf("got another event, or the error %v", err)
		}
	})
}

func TestReceiverStaysDurableWhileItsEventInFlightIsOnlyOnDisk(t *testing.T) {
	withWindowRun(t, func(t *testing.T, run *windowRun) {
		run.crowd()
		s := run.backlog("a", durableSubscriber, 1, jobBytes)
		s.setWindow(2)
		run.g.Commit(fsm.DropPolicy{Pattern: "a"})
		time.Sleep(time.Minute)
		later := strings.Repeat("y", jobBytes)
		run.publish("a", later)
		s.holds()
		s.answer(1)

		time.Sleep(time.Minute)
		s.wantLoaded(t, []string{later})
		s.answer(1)
		time.Sleep(time.Minute)
		if s.r.Durable() {
			t.Error("the receiver is still durable")
		}
	})
}

func TestEventsLeaveMemoryWhileAWriteHangs(t *testing.T) {
	withWindowRun(t, func(t *testing.T, run *windowRun) {
		const events = 30
		slow := []string{"a", "b", "c", "d", "e", "f", "g", "h"}
		for _, topic := range slow {
			run.backlog(topic, queueGroup, events, jobBytes)
		}
		run.restart()

		hung := make(chan struct{})
		defer close(hung)
		run.disk.On(crashfs.Write, func(string) error {
			<-hung
			return nil
		})
		run.Topic("a").Publish(event("x", nil), nil)
		time.Sleep(time.Second)

		for _, topic := range slow {
			run.sender(topic).setWindow(events)
		}
		time.Sleep(5 * time.Second)
		if used, limit := run.budget.Memory(); used > limit/8*5 || used < limit/8*3 {
			t.Errorf("%d bytes are in memory, and the limit is %d", used, limit)
		}
	})
}

// One event for each receiver exceeds any budget if there are enough receivers, so the reader has to slow down.
func TestLargeEventsAreReadSlowlyWhileThoseInFlightExceedTheMemory(t *testing.T) {
	withWindowRun(t, func(t *testing.T, run *windowRun) {
		const receivers, size = 16, 256 << 10
		run.config.Memory = 4 * size
		for i := range receivers {
			run.backlog(fmt.Sprint("t", i), durableSubscriber, 1, size)
		}
		run.restart()

		for i := range receivers {
			s := run.sender(fmt.Sprint("t", i))
			s.stalled = true
			s.setWindow(1)
			time.Sleep(time.Millisecond)
		}
		if used, limit := run.budget.Memory(); used > limit+2*size {
			t.Errorf("%d bytes were read at once, and the limit is %d", used, limit)
		}

		time.Sleep(2 * time.Second)
		for i := range receivers {
			if got := run.sender(fmt.Sprint("t", i)).holds(); got != 1 {
				t.Errorf("receiver %d has %d events, want 1", i, got)
			}
		}
	})
}
