package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
)

func (g *fakeGroup) linkMessages(from, to string, cost int32) {
	m, err := topics.ParseMessages(to)
	if err != nil {
		panic(err)
	}
	g.Commit(fsm.Link{From: from, Remote: new(topics.ToMessages(m)), Cost: cost})
}

// outbox records the events that are sent as RMR messages.
type outbox struct {
	mu   sync.Mutex
	sent []string
	fail error
}

func (o *outbox) setFail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.fail = err
}

// got returns what was sent, once the senders are idle.
func (o *outbox) got() []string {
	virtual.Wait()
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.sent)
}

func (o *outbox) send(to topics.Messages, ev *Event) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.fail == nil {
		o.sent = append(o.sent, fmt.Sprintf("%s as %v", ev.Parts().Operation, to))
	}
	return o.fail
}

func TestRMRLinksObeyCostAndOneHopRules(t *testing.T) {
	virtual.Test(t, rmrLinksObeyCostAndOneHopRules)
}

func rmrLinksObeyCostAndOneHopRules(t *testing.T) {
	g, o, out := newGroup(), newOpener(), &outbox{}
	g.create("a", "b")
	g.link("a", "b", 0)
	g.linkMessages("a", "7", 1)
	g.linkMessages("a", "7/3", 0)
	g.linkMessages("b", "8", 0)
	g.subscribe("b", "s")
	h := start(t, Config{Cluster: g, Opener: o, Messages: out.send})
	h.Topic("a").Publish(event("cheap", map[string]string{"cost": "1"}), nil)
	h.Topic("a").Publish(event("expensive", map[string]string{"cost": "2"}), nil)
	h.Topic("b").Deliver(event("linked", nil), nil)
	if err := h.DeliverMessage("b", event("message", nil)); err != nil {
		t.Error(err)
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(out.got())), []string{"cheap as 7", "cheap as 7/3", "expensive as 7/3"}); diff != "" {
		t.Errorf("sent (-) want (+):\n%s", diff)
	}
	if diff := cmp.Diff(o.got("b/s"), []string{"cheap", "expensive", "linked", "message"}); diff != "" {
		t.Errorf("got (-) want (+):\n%s", diff)
	}
	g.Commit(fsm.Unlink{From: "a", Target: topics.Identity{Name: "7/3", Category: "rmr"}})
	h.Topic("a").Publish(event("late", nil), nil)
	if got, want := out.got()[3:], []string{"late as 7"}; !cmp.Equal(got, want) {
		t.Errorf("after unlink: %v, want %v", got, want)
	}
}

func TestDeliverMessageFailsForUnknownTopic(t *testing.T) {
	h := start(t, Config{Cluster: newGroup(), Opener: newOpener()})
	if err := h.DeliverMessage("a", event("x", nil)); !errors.Is(err, topics.ErrNoTopic) {
		t.Errorf("got %v, want %v", err, topics.ErrNoTopic)
	}
}

func TestRMRLinkCountsUnsendableEvents(t *testing.T) {
	for name, c := range map[string]struct {
		send   func(topics.Messages, *Event) error
		reason Reason
		text   string
	}{
		"error with a reason": {(&outbox{fail: &Unsent{BadMEID, "too long"}}).send, BadMEID, "too long"},
		"other error":         {(&outbox{fail: errors.New("broken")}).send, Refused, "broken"},
		"no relay":            {nil, Refused, "this node sends no messages"},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGroup()
			g.create("a")
			g.linkMessages("a", "7", 0)
			h := start(t, Config{Cluster: g, Opener: newOpener(), Messages: c.send})
			h.Topic("a").Publish(event("x", nil), nil)
			h.Topic("a").Publish(event("y", nil), nil)
			eventually(t, "nothing is queued", func() bool { return h.Total().Queued == 0 })
			s := h.Stats().Topics[0].Receivers[0]
			want := Counts{Offered: 2}
			want.Dropped[c.reason] = 2
			if diff := cmp.Diff(s.Counts, want); diff != "" || s.LastError != c.text || s.LastFailure.IsZero() || s.State != "idle" || !s.Link {
				t.Errorf("stats = %+v, want an idle link with error %q; counts (-got +want):\n%s", s, c.text, diff)
			}
		})
	}
}

// The event published after the hub has stopped must not be counted.
func TestRMRLinkCountsDeliveriesUntilClosed(t *testing.T) {
	g, out := newGroup(), &outbox{}
	g.create("a")
	g.linkMessages("a", "7", 0)
	h := New(Config{Cluster: g, Opener: newOpener(), Messages: out.send})
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { h.Run(ctx) })
	a := h.Topic("a")
	a.Publish(event("x", nil), nil)
	eventually(t, "nothing is queued", func() bool { return h.Total().Queued == 0 })
	stop()
	wg.Wait()
	a.Publish(event("y", nil), nil)
	if got, want := h.Stats().Total, (Counts{Offered: 1, Delivered: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// messageRun is a node whose topic "a" has a link to the message type 7.
type messageRun struct {
	*Hub
	out *outbox
}

func newMessageGroup() *fakeGroup {
	g := newGroup()
	g.create("a")
	g.linkMessages("a", "7", 0)
	return g
}

func startMessageRun(t *testing.T, g *fakeGroup, spoolDir string, fail error) messageRun {
	out := &outbox{fail: fail}
	budget := openBudget(t, BudgetConfig{SpoolDir: spoolDir, SpoolBytes: 1 << 30})
	h := start(t, Config{Cluster: g, Opener: newOpener(), Messages: out.send, Budget: budget})
	h.Resume()
	return messageRun{h, out}
}

// publish returns what the outbox should get for the events.
func (m messageRun) publish(from, to int) (sent []string) {
	for i := from; i < to; i++ {
		m.Topic("a").Publish(event(fmt.Sprint(i), nil), nil)
		sent = append(sent, fmt.Sprint(i, " as 7"))
	}
	virtual.Wait()
	return sent
}

func (m messageRun) expect(t *testing.T, want []string) {
	t.Helper()
	eventually(t, "nothing is queued", func() bool { return m.Total().Queued == 0 })
	if diff := cmp.Diff(want, m.out.got()); diff != "" {
		t.Errorf("sent messages (-want +got):\n%s", diff)
	}
}

func TestRMRLinkKeepsItsBacklogUntilThereIsRoom(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		freed := make(chan struct{})
		run := startMessageRun(t, newMessageGroup(), t.TempDir(), &NoRoom{Freed: freed})
		want := run.publish(0, 200)

		run.out.setFail(nil)
		close(freed)
		if diff := cmp.Diff(want, run.out.got()); diff != "" {
			t.Errorf("messages sent as soon as there was room (-want +got):\n%s", diff)
		}

		run.out.setFail(&NoRoom{})
		want = append(want, run.publish(200, 400)...)
		time.Sleep(time.Minute)
		run.out.setFail(nil) // as after a new route, which is not signalled
		run.expect(t, want)
	})
}

func TestRMRLinkKeepsItsBacklogAcrossARestartWithoutDelayingTheStop(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, dir := newMessageGroup(), t.TempDir()
		run := startMessageRun(t, g, dir, &NoRoom{})
		want := run.publish(0, 200)

		run.out.setFail(ErrMessagesStopped)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if run.Drain(ctx); ctx.Err() != nil {
			t.Error("the stop waited for a link that cannot send")
		}
		run.Suspend()
		if saved, lost := run.Save(t.Context()); saved != 200 || lost != 0 {
			t.Fatalf("saved %d and lost %d, want 200 and 0", saved, lost)
		}

		startMessageRun(t, g, dir, nil).expect(t, want)
	})
}

func TestRMRLinkHandsItsBacklogOver(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newMessageGroup()
		from, to := startMessageRun(t, g, t.TempDir(), ErrMessagesStopped), startMessageRun(t, g, t.TempDir(), nil)
		want := from.publish(0, 200)

		from.Pause()
		parcels, err := from.Peek(t.Context(), 1000, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		if gone, err := to.Adopt(t.Context(), parcels); gone != 0 || err != nil {
			t.Fatalf("Adopt() = %d, %v", gone, err)
		}

		to.expect(t, want)
	})
}

func TestRMRLinkObeysMaxAgeAndNeverBecomesDurable(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newMessageGroup()
		g.setPolicy(fsm.Policy{Durable: true, MaxAge: 2 * time.Second})
		run := startMessageRun(t, g, t.TempDir(), &NoRoom{})

		run.publish(0, 200)
		time.Sleep(1500 * time.Millisecond)
		want := run.publish(200, 210)
		if events, _ := run.DurableBacklog(); events != 0 {
			t.Errorf("%d events are durable", events)
		}

		time.Sleep(time.Second)
		run.out.setFail(nil)
		run.expect(t, want)
	})
}

func BenchmarkPublishToMessages(b *testing.B) {
	g := newGroup()
	g.create("a")
	g.linkMessages("a", "7", 0)
	h := New(Config{Cluster: g, Opener: newOpener(), Messages: func(topics.Messages, *Event) error { return nil }})
	a, ev := h.Topic("a"), event("x", nil)
	b.ReportAllocs()
	for b.Loop() {
		a.Publish(ev, nil)
	}
}
