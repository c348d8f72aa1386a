package delivery

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

const (
	rationMemory = 16 << 20
	jobBytes     = 100_000
	// jobsInRation is how many events of jobBytes a rationed receiver takes. The last exceeds the ration.
	jobsInRation = rationBytes/jobBytes + 1
)

// holdingSender takes events up to its window, and holds them until the test answers them. Like the sender of an Ice
// subscriber, it continues by itself only if its own window was full.
type holdingSender struct {
	r *Receiver

	mu      sync.Mutex
	window  int
	held    []*Event
	blocked bool
	readies int
}

func (s *holdingSender) Urge()  {}
func (s *holdingSender) Close() {}

func (s *holdingSender) Ready(*Burst) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readies++
	s.fill()
}

func (s *holdingSender) fill() {
	for {
		s.held = s.r.Take(s.held, s.window-len(s.held), math.MaxInt)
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

func (s *holdingSender) wakeUps() int {
	virtual.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.readies
}

// rationRun is a node with rationMemory. Its senders begin with a window of 0.
type rationRun struct {
	*Hub
	t       *testing.T
	g       *fakeGroup
	config  BudgetConfig
	disk    *crashfs.FS
	senders sync.Map // by topic
}

func (n *rationRun) Subscriber(r *Receiver, t *topics.Topic, _ *topics.Subscription) Sender {
	s := &holdingSender{r: r}
	n.senders.Store(t.Name, s)
	return s
}

func (n *rationRun) Link(r *Receiver, t *topics.Topic, _ *topics.Link) Sender {
	return n.Subscriber(r, t, nil)
}

func withRationRun(t *testing.T, test func(*testing.T, *rationRun)) {
	virtual.Test(t, func(t *testing.T) {
		n := &rationRun{t: t, g: newGroup(), disk: crashfs.New()}
		n.config = BudgetConfig{Memory: rationMemory, SpoolDir: "spool", SpoolBytes: 1 << 30, Sync: time.Second}
		n.g.Commit(fsm.RaiseVersion{Version: fsm.Version10})
		n.start()
		test(t, n)
	})
}

func (n *rationRun) start() {
	n.Hub = start(n.t, Config{Group: n.g, Opener: n, Budget: openBudgetOn(n.t, n.config, n.disk)})
	n.Resume()
}

// restart leaves all backlogs on disk. Reads then take some time, so that the receivers get their turns in a fixed order.
func (n *rationRun) restart() {
	n.budget.Close()
	n.start()
	n.disk.On(crashfs.Read, func(string) error {
		time.Sleep(10 * time.Microsecond)
		return nil
	})
}

func (n *rationRun) sender(topic string) *holdingSender {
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

func durableLink(g *fakeGroup, topic string) {
	makeDurable(g, topic)
	g.Commit(fsm.Link{From: topic, Remote: &topics.Remote{Identity: topics.Identity{Name: "far"}, Proxy: []byte{1}}})
}

// backlog creates a topic with a receiver, and publishes events of a size to it.
func (n *rationRun) backlog(topic string, kind receiverKind, events, size int) *holdingSender {
	n.t.Helper()
	n.g.create(topic)
	kind(n.g, topic)
	for range events {
		ev := event(strings.Repeat("x", size), nil)
		if err := n.Topic(topic).PublishAndConfirm(n.t.Context(), ev); err != nil {
			n.t.Fatal(err)
		}
	}
	return n.sender(topic)
}

// crowd fills most of the memory with an event in flight, until free is called.
func (n *rationRun) crowd() (free func()) {
	n.t.Helper()
	var mu sync.Mutex
	q := n.budget.NewQueue(Limits{}, Owner{Lock: &mu, Changed: func() {}})
	mu.Lock()
	q.Offer(&Event{Tail: make([]byte, rationMemory/32*29)}, n.budget.Now())
	q.Take(nil, 1, 0)
	mu.Unlock()

	virtual.Wait()
	if !n.budget.store.Crowded() {
		n.t.Fatal("the memory is not crowded")
	}
	return func() {
		mu.Lock()
		defer mu.Unlock()
		q.Done(1)
	}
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
			withRationRun(t, func(t *testing.T, run *rationRun) {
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

func TestOnlyDurableSubscribersAndGroupsAreRationed(t *testing.T) {
	const events = jobsInRation + 2
	for name, test := range map[string]struct {
		kind         receiverKind
		events, size int
		want         int
	}{
		"group":               {kind: queueGroup, events: events, size: jobBytes, want: jobsInRation},
		"durable subscriber":  {kind: durableSubscriber, events: events, size: jobBytes, want: jobsInRation},
		"one large event":     {kind: queueGroup, events: 2, size: rationBytes + 1, want: 1},
		"small events":        {kind: queueGroup, events: 100, size: 100, want: 100},
		"ordinary subscriber": {kind: ordinarySubscriber, events: events, size: jobBytes, want: events},
		"durable link":        {kind: durableLink, events: events, size: jobBytes, want: events},
	} {
		t.Run(name, func(t *testing.T) {
			withRationRun(t, func(t *testing.T, run *rationRun) {
				run.crowd()
				s := run.backlog("a", test.kind, test.events, test.size)
				s.setWindow(1000)
				time.Sleep(5 * time.Second)
				if got := s.holds(); got != test.want {
					t.Errorf("%d events are in flight, want %d", got, test.want)
				}
			})
		})
	}
}

func TestFullMemoryRationsNoReceiverIfItHoldsWaitingEvents(t *testing.T) {
	withRationRun(t, func(t *testing.T, run *rationRun) {
		const events = 2 * jobsInRation
		s := run.backlog("a", queueGroup, events, jobBytes)
		s.setWindow(jobsInRation)
		s.holds()
		run.backlog("busy", ordinarySubscriber, 1, jobBytes)
		run.disk.On(crashfs.Write, func(string) error {
			time.Sleep(10 * time.Millisecond)
			return nil
		})

		var publisher sync.WaitGroup
		defer publisher.Wait()
		publisher.Go(func() {
			for range 2 * rationMemory / jobBytes {
				run.Topic("busy").Publish(event(strings.Repeat("x", jobBytes), nil), nil)
			}
		})
		virtual.Wait()
		if used, limit := run.budget.Memory(); used <= limit {
			t.Fatalf("only %d of %d bytes are in use", used, limit)
		}
		if s.r.Rest() {
			t.Error("the group is rationed")
		}
	})
}

func TestReceiversAreRationedWhileAWriteHangs(t *testing.T) {
	withRationRun(t, func(t *testing.T, run *rationRun) {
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
		if used, limit := run.budget.Memory(); used > limit/32*31 || used < limit/2 { // the reader notices at 28/32
			t.Errorf("%d bytes are in memory, and the limit is %d", used, limit)
		}
	})
}

func TestRationedSenderIsWokenByEachOutcome(t *testing.T) {
	withRationRun(t, func(t *testing.T, run *rationRun) {
		run.crowd()
		s := run.backlog("a", durableSubscriber, 2*jobsInRation, jobBytes)
		s.setWindow(1000)
		for answered := range jobsInRation { // no time passes
			if got := s.holds(); got != jobsInRation {
				t.Fatalf("%d events are in flight after %d answers, want %d", got, answered, jobsInRation)
			}
			s.answer(1)
		}
	})
}

func TestRationedSenderNoticesFreeMemoryWithoutAnOutcome(t *testing.T) {
	withRationRun(t, func(t *testing.T, run *rationRun) {
		const events = 2 * jobsInRation
		free := run.crowd()
		s := run.backlog("a", queueGroup, events, jobBytes)
		s.setWindow(1000)
		before := s.wakeUps()
		for range 5 {
			s.r.Rest() // it starts no further timer
			time.Sleep(rationRecheck / 5)
		}
		time.Sleep(9 * rationRecheck)
		if held, woken := s.holds(), s.wakeUps()-before; held != jobsInRation || woken != 10 {
			t.Fatalf("%d events are in flight after %d wake-ups, want %d and 10", held, woken, jobsInRation)
		}

		free()
		time.Sleep(2 * time.Second)
		if got := s.holds(); got != events {
			t.Errorf("%d events are in flight, want %d", got, events)
		}

		before = s.wakeUps()
		time.Sleep(time.Minute)
		if woken := s.wakeUps() - before; woken != 0 {
			t.Errorf("the sender was woken %d times with memory to spare", woken)
		}
	})
}

// One event for each receiver exceeds any budget if there are enough receivers, so the reader has to slow down.
func TestLargeEventsAreReadSlowlyWhileThoseInFlightExceedTheMemory(t *testing.T) {
	withRationRun(t, func(t *testing.T, run *rationRun) {
		const receivers, size = 16, 256 << 10
		run.config.Memory = 4 * size
		for i := range receivers {
			run.backlog(fmt.Sprint("t", i), durableSubscriber, 1, size)
		}
		run.restart()

		for i := range receivers {
			s := run.sender(fmt.Sprint("t", i))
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

func TestStatusAndDrainKnowAGroupWhoseRepeatsFillItsRation(t *testing.T) {
	deferred := GroupReport{Waiting: jobsInRation, Failures: 1, FirstFailure: time.Minute, LastFailure: time.Minute}
	failing := GroupReport{Waiting: jobsInRation, Failures: 2, Cause: errors.New("no")}
	for name, test := range map[string]struct {
		report                         GroupReport
		noBacklog, spareMemory, absent bool

		advisesMemory, advisesRetry, drainWaits bool
	}{
		"deferred":               {report: deferred, advisesMemory: true},
		"failing":                {report: failing, advisesMemory: true, advisesRetry: true},
		"at workers":             {drainWaits: true},
		"an incomplete batch":    {report: GroupReport{Unanswered: time.Hour}, advisesMemory: true, drainWaits: true},
		"silent, no later event": {report: GroupReport{Unanswered: time.Hour}, noBacklog: true, drainWaits: true},
		"one is at a worker":     {report: GroupReport{Waiting: jobsInRation - 1, Failures: 1}, drainWaits: true},
		"no later event":         {report: deferred, noBacklog: true},
		"memory to spare":        {report: deferred, spareMemory: true, drainWaits: true},
		"no worker":              {report: deferred, absent: true},
		"too many repeats":       {report: GroupReport{Waiting: jobsInRation, Full: true, Failures: 1}, advisesRetry: true},
	} {
		t.Run(name, func(t *testing.T) {
			withRationRun(t, func(t *testing.T, run *rationRun) {
				if !test.spareMemory {
					run.crowd()
				}
				events := jobsInRation + 1
				if test.noBacklog {
					events = jobsInRation
				}
				s := run.backlog("a", queueGroup, events, jobBytes)
				s.r.ReportGroup(func() GroupReport { return test.report })
				s.setWindow(jobsInRation)
				s.holds()
				if test.absent {
					s.r.Fail(Failure{Class: Unreachable, Err: ErrNoWorker})
				}

				status := strings.Join(run.Warnings(), "\n")
				advisesMemory := strings.Contains(status, "--prefetch") && strings.Contains(status, "--queue-memory")
				if advisesMemory != test.advisesMemory || strings.Contains(status, "--retry") != test.advisesRetry {
					t.Errorf("the warnings are %q", status)
				}
				if problems := run.Problems(); len(problems) > 0 {
					t.Errorf("the problems are %q", problems)
				}

				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				run.Drain(ctx)
				if waited := ctx.Err() != nil; waited != test.drainWaits {
					t.Errorf("Drain waited: %t, want %t", waited, test.drainWaits)
				}
			})
		})
	}
}
