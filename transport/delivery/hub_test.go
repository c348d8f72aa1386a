package delivery

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"
	"weak"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/poll"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/latest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(virtual.TempInMemory{M: m}) }

// fakeGroup adds shorthands for changes of the topic graph. They ignore errors, such as a repeated subscription.
type fakeGroup struct{ *fakecluster.Cluster }

func newGroup() *fakeGroup {
	g := &fakeGroup{fakecluster.New(fsm.New(fsm.Config{}))}
	g.Commit(fsm.Init{ClusterID: "test", Instance: "IceStorm", Version: fsm.ProgramVersion})
	return g
}

func (g *fakeGroup) proposals() int { return len(g.Proposals()) }

func (g *fakeGroup) create(names ...string) {
	for _, name := range names {
		g.Commit(fsm.CreateTopic{Name: name})
	}
}

func (g *fakeGroup) link(from, to string, cost int32) {
	g.Commit(fsm.Link{From: from, To: to, Cost: cost})
}

func (g *fakeGroup) subscribe(topic, id string, qos ...topics.Setting) {
	s := topics.Subscription{Identity: topics.Identity{Name: id}, QoS: qos}
	g.Commit(fsm.Subscribe{Topic: topic, Subscription: s})
}

func (g *fakeGroup) unsubscribe(topic, id string) {
	g.Commit(fsm.Unsubscribe{Topic: topic, Identity: topics.Identity{Name: id}})
}

func (g *fakeGroup) subscribed(topic, id string) bool {
	return g.View().Graph.Topic(topic).Subscription(topics.Identity{Name: id}) != nil
}

// fakeOpener creates senders that record their events.
type fakeOpener struct {
	mu   sync.Mutex
	by   map[string]*fakeSender // keyed by "topic/identity"
	fail map[string]*Failure    // keyed by identity; nil means success
}

func newOpener() *fakeOpener {
	return &fakeOpener{by: make(map[string]*fakeSender), fail: make(map[string]*Failure)}
}

func (o *fakeOpener) Subscriber(r *Receiver, t *topics.Topic, s *topics.Subscription) Sender {
	return o.open(r, t.Name, s.Identity.Name)
}

func (*fakeOpener) HandoverNote(string) []byte { return nil }

func (o *fakeOpener) Link(r *Receiver, t *topics.Topic, l *topics.Link) Sender {
	return o.open(r, t.Name, l.Remote.Identity.Name)
}

func (o *fakeOpener) open(r *Receiver, topic, id string) Sender {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := &fakeSender{opener: o, r: r, id: id}
	o.by[topic+"/"+id] = s
	return s
}

func (o *fakeOpener) setFail(id string, f *Failure) { o.mu.Lock(); defer o.mu.Unlock(); o.fail[id] = f }

func (o *fakeOpener) got(key string) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.by[key] == nil {
		return nil
	}
	return append([]string(nil), o.by[key].got...)
}

// fakeSender sends synchronously, in the publisher's goroutine.
type fakeSender struct {
	opener *fakeOpener
	r      *Receiver
	id     string
	got    []string
	closed bool
}

func (s *fakeSender) Ready(*Burst) {
	s.opener.mu.Lock()
	defer s.opener.mu.Unlock()
	for !s.r.Rest() {
		events := s.r.Take(nil, 10, 1<<20)
		if f := s.opener.fail[s.id]; f != nil {
			s.r.Return(events)
			s.r.Fail(*f)
			return
		}
		for _, ev := range events {
			s.got = append(s.got, string(ev.Parts().Operation))
		}
		s.r.Done(len(events))
	}
}

func (s *fakeSender) Urge()  {}
func (s *fakeSender) Close() { s.opener.mu.Lock(); s.closed = true; s.opener.mu.Unlock() }

// noSender is a Sender that takes no events.
type noSender struct{}

func (noSender) Ready(*Burst) {}
func (noSender) Urge()        {}
func (noSender) Close()       {}

// event returns an event with name as its operation.
func event(name string, context map[string]string) *Event {
	encaps := proto.AppendEmptyEncapsulation(nil, proto.Encoding11)
	ev, err := NewEvent(proto.AppendTail(nil, name, 0, proto.NewContext(context), encaps))
	if err != nil {
		panic(err)
	}
	return ev
}

var eventually = poll.Until

// start runs a hub until the test ends.
func start(t *testing.T, config Config) *Hub {
	t.Helper()
	h := New(config)
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { h.Run(ctx) })
	t.Cleanup(func() { stop(); wg.Wait() })
	return h
}

func TestOneHopAndCost(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a", "b", "c")
	g.link("a", "b", 0)
	g.link("a", "c", 1)
	g.link("b", "c", 0)
	for _, topic := range []string{"a", "b", "c"} {
		g.subscribe(topic, "s")
	}
	h := start(t, Config{Cluster: g, Opener: o})
	h.Topic("a").Publish(event("cheap", map[string]string{"cost": "1"}), nil)
	h.Topic("a").Publish(event("expensive", map[string]string{"cost": "2"}), nil)
	h.Topic("b").Deliver(event("linked", nil), nil)
	got := map[string][]string{"a": o.got("a/s"), "b": o.got("b/s"), "c": o.got("c/s")}
	want := map[string][]string{"a": {"cheap", "expensive"}, "b": {"cheap", "expensive", "linked"}, "c": {"cheap"}}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("got (-) want (+):\n%s", diff)
	}
}

func TestHubFollowsSubscriptionChanges(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a")
	h := start(t, Config{Cluster: g, Opener: o})
	if h.Topic("b") != nil {
		t.Error("lookup of an unknown topic succeeded")
	}
	a := h.Topic("a")
	a.Publish(event("1", nil), nil)
	g.subscribe("a", "s")
	a.Publish(event("2", nil), nil)
	g.unsubscribe("a", "s")
	a.Publish(event("3", nil), nil)
	if diff := cmp.Diff(o.got("a/s"), []string{"2"}); diff != "" {
		t.Errorf("got (-) want (+):\n%s", diff)
	}
	eventually(t, "the sender is closed", func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.by["a/s"].closed
	})
	g.Commit(fsm.DestroyTopic{Name: "a", Force: true})
	if a.Alive() {
		t.Error("a destroyed topic is alive")
	}
}

func TestPublishTo(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a")
	g.subscribe("a", "s")
	g.subscribe("a", "u")
	h := start(t, Config{Cluster: g, Opener: o})
	if !h.Topic("a").PublishTo(topics.Identity{Name: "s"}, event("x", nil), nil) {
		t.Error("PublishTo(s) = false, want true")
	}
	if h.Topic("a").PublishTo(topics.Identity{Name: "nobody"}, event("x", nil), nil) {
		t.Error("PublishTo(unknown subscriber) = true, want false")
	}
	got := map[string][]string{"s": o.got("a/s"), "u": o.got("a/u")}
	if diff := cmp.Diff(got, map[string][]string{"s": {"x"}, "u": nil}); diff != "" {
		t.Errorf("got (-) want (+):\n%s", diff)
	}
}

// An idle topic must not keep an old view alive, since a view may hold large route tables.
func TestIdleTopicDoesNotRetainOldView(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a")
	g.subscribe("a", "s")
	h := start(t, Config{Cluster: g, Opener: o})
	a := h.Topic("a")
	a.Publish(event("x", nil), nil)
	a.PublishTo(topics.Identity{Name: "s"}, event("x", nil), nil)
	old := weak.Make(g.View())
	g.Commit(fsm.Barrier{})
	eventually(t, "the view is gone", func() bool { runtime.GC(); return old.Value() == nil })
	a.Publish(event("y", nil), nil)
	if diff := cmp.Diff(o.got("a/s"), []string{"x", "x", "y"}); diff != "" {
		t.Errorf("got (-) want (+):\n%s", diff)
	}
}

func TestRetryCountZeroIsRemovedAtFirstFailure(t *testing.T) {
	for _, class := range []Class{Unreachable, Unwilling, Hard} {
		memnet.Run(t, fmt.Sprint(class), func(t *testing.T) {
			g, o := newGroup(), newOpener()
			g.create("a")
			g.subscribe("a", "s")
			o.setFail("s", &Failure{class, errors.New("down")})
			h := start(t, Config{Cluster: g, Opener: o, ReapEvery: time.Millisecond})
			h.Topic("a").Publish(event("x", nil), nil)
			eventually(t, "the subscriber is removed", func() bool { return !g.subscribed("a", "s") })
			eventually(t, "its event is counted", func() bool { return h.Stats().Total.Dropped[Removed] == 1 })
		})
	}
}

func TestLongRemoteErrorIsTruncated(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a")
	g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "-1"})
	cause := errors.New(strings.Repeat("\u00e9", 1<<20))
	o.setFail("s", &Failure{Unwilling, cause})
	h := start(t, Config{Cluster: g, Opener: o, Interval: time.Hour, FirstDelay: time.Hour})
	h.Topic("a").Publish(event("x", nil), nil)
	var got string
	eventually(t, "the failure is recorded", func() bool { got = h.Stats().Topics[0].Receivers[0].LastError; return got != "" })
	if len(got) > 600 || !utf8.ValidString(got) || !strings.HasPrefix(got, "\u00e9\u00e9") {
		t.Errorf("last error of %d bytes: %.20q", len(got), got)
	}
	if !errors.Is(truncateError(cause), cause) || truncateError(errors.New("down")).Error() != "down" {
		t.Error("truncateError must wrap its cause and keep short errors unchanged")
	}
}

func TestBacklogIsDeliveredAfterAnOutage(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a")
		g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "-1"})
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		h := start(t, Config{Cluster: g, Opener: o, Interval: 200 * time.Millisecond, FirstDelay: time.Millisecond})
		var want []string
		for i := range 20 {
			want = append(want, fmt.Sprint(i))
			h.Topic("a").Publish(event(fmt.Sprint(i), nil), nil)
		}
		o.setFail("s", nil)
		eventually(t, "the backlog is delivered", func() bool { return len(o.got("a/s")) >= 20 })
		if diff := cmp.Diff(o.got("a/s"), want); diff != "" {
			t.Errorf("got (-) want (+):\n%s", diff)
		}
		if g.proposals() != 0 {
			t.Error("a removal was proposed, want none")
		}
	})
}

func TestSuccessResetsFailureCount(t *testing.T) { virtual.Test(t, successResetsFailureCount) }

func successResetsFailureCount(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a")
	g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "1"})
	const interval = 200 * time.Millisecond // an outage that lasts this long counts again
	h := start(t, Config{Cluster: g, Opener: o, Interval: interval, FirstDelay: time.Millisecond, ReapEvery: time.Millisecond})
	for i := range 5 {
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		h.Topic("a").Publish(event("x", nil), nil)
		began := time.Now()
		o.setFail("s", nil)
		eventually(t, "the event is delivered", func() bool { return len(o.got("a/s")) == i+1 })
		eventually(t, "the interval is over", func() bool { return time.Since(began) > interval })
	}
	if !g.subscribed("a", "s") || g.proposals() != 0 {
		t.Error("separate outages led to a removal, want a success to reset the count")
	}
}

func TestSecondOpinion(t *testing.T) {
	tests := []struct {
		name             string
		reachable, asked bool
		removed          bool
	}{
		{"no other voter", false, false, true},
		{"unreachable from the other voter too", false, true, true},
		{"reachable from the other voter", true, true, false},
	}
	for _, test := range tests {
		memnet.Run(t, test.name, func(t *testing.T) {
			g, o := newGroup(), newOpener()
			g.create("a")
			g.subscribe("a", "s")
			o.setFail("s", &Failure{Unreachable, errors.New("down")})
			asked := make(chan struct{}, 100)
			h := start(t, Config{
				Cluster: g, Opener: o, ReapEvery: time.Millisecond, FirstDelay: time.Millisecond,
				Confirm: func(context.Context, []byte) (bool, bool) {
					asked <- struct{}{}
					return test.reachable, test.asked
				},
			})
			h.Topic("a").Publish(event("x", nil), nil)
			<-asked
			if test.removed {
				eventually(t, "the subscriber is removed", func() bool { return !g.subscribed("a", "s") })
				return
			}
			o.setFail("s", nil)
			eventually(t, "the event is delivered by a retry", func() bool { return len(o.got("a/s")) == 1 })
			if g.proposals() != 0 {
				t.Error("a removal was proposed, want none")
			}
		})
	}
}

func TestSecondOpinionIsRetriedAfterTimeout(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a")
		g.subscribe("a", "s")
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		asked := make(chan struct{}, 1000)
		h := New(Config{
			Cluster: g, Opener: o, ReapEvery: time.Millisecond,
			Confirm: func(ctx context.Context, _ []byte) (bool, bool) {
				asked <- struct{}{}
				<-ctx.Done()
				return false, false
			},
		})
		ctx, stop := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		wg.Go(func() { h.Run(ctx) })
		h.Topic("a").Publish(event("x", nil), nil)
		<-asked
		first := time.Now()
		<-asked // the retry
		if d := time.Since(first); d < 10*time.Second || d > 12*time.Second {
			t.Errorf("asked again after %v, want about 10s", d)
		}
		stop()
		wg.Wait()
		if g.proposals() != 0 {
			t.Error("a removal was proposed, want none")
		}
	})
}

func TestPartitionedNodeRemovesNoSubscribers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a")
		for i := range 6 {
			id := fmt.Sprint(i)
			g.subscribe("a", id)
			o.setFail(id, &Failure{Unreachable, errors.New("down")})
		}
		failed := make(chan struct{}) // closed once all have failed; fewer failures do not suggest a partition
		h := start(t, Config{
			Cluster: g, Opener: o, ReapEvery: time.Millisecond, FirstDelay: time.Hour, MaxDelay: time.Hour,
			Confirm: func(context.Context, []byte) (bool, bool) { <-failed; return false, true },
		})
		h.Topic("a").Publish(event("x", nil), nil)
		close(failed)
		eventually(t, "the node reports a partition", func() bool { return len(h.Problems()) == 1 })
		eventually(t, "all receivers are retrying", func() bool {
			spared := 0
			for _, r := range h.Stats().Topics[0].Receivers {
				if r.State == "retrying" {
					spared++
				}
			}
			return spared == 6
		})
		if g.proposals() != 0 {
			t.Error("a partitioned node proposed a removal")
		}
	})
}

func TestSuspectedPartitionIsAWarningIfAnotherVoterVouches(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a")
		for i := range 6 {
			id := fmt.Sprint(i)
			g.subscribe("a", id)
			o.setFail(id, &Failure{Unreachable, context.DeadlineExceeded})
		}
		vouch := func(context.Context, []byte) (reachable, asked bool) {
			time.Sleep(time.Second) // until all have failed
			return true, true
		}
		h := start(t, Config{Cluster: g, Opener: o, FirstDelay: time.Hour, MaxDelay: time.Hour, Confirm: vouch})
		h.Topic("a").Publish(event("x", nil), nil)
		time.Sleep(10 * time.Second)
		if found := h.Findings(); len(found) != 1 || len(found.Warnings()) != 1 || !strings.Contains(found[0].Text, "another voter can") {
			t.Errorf("got %q, want one warning", found)
		}
	})
}

func TestFailedRemovalIsRetriedUntilReceiverRecovers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a")
		g.subscribe("a", "s")
		g.Fail(errors.New("no quorum"))
		o.setFail("s", &Failure{Unwilling, errors.New("down")})
		h := start(t, Config{Cluster: g, Opener: o, ReapEvery: time.Millisecond, FirstDelay: time.Millisecond, Interval: time.Hour})
		h.Topic("a").Publish(event("x", nil), nil)
		eventually(t, "the removal is proposed again", func() bool { return g.proposals() >= 2 })
		o.setFail("s", nil)
		eventually(t, "the event is delivered", func() bool { return len(o.got("a/s")) == 1 })
		h.reaper.mu.Lock()
		defer h.reaper.mu.Unlock()
		if len(h.reaper.confirmed) != 0 {
			t.Error("the removal is still scheduled after the subscriber recovered")
		}
	})
}

// A proposal takes long without quorum, and the receiver may recover in the meantime.
func TestFailedRemovalIsNotRequeuedForRecoveredReceiver(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a")
	g.subscribe("a", "s")
	h := start(t, Config{Cluster: g, Opener: o, ReapEvery: time.Hour})
	h.Topic("a").Publish(event("x", nil), nil)
	for _, r := range h.receivers() {
		h.reaper.postpone(map[*Receiver]Failure{r: {Unwilling, errors.New("down")}})
	}
	h.reaper.mu.Lock()
	defer h.reaper.mu.Unlock()
	if len(o.got("a/s")) != 1 || len(h.reaper.confirmed) != 0 {
		t.Errorf("got %v, to be removed: %v", o.got("a/s"), h.reaper.confirmed)
	}
}

func TestQueuePolicies(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		tests := []struct {
			policy  Policy
			removed bool
		}{{DropOldest, false}, {RemoveSubscriber, true}}
		for _, test := range tests {
			g, o := newGroup(), newOpener()
			g.create("a")
			g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "-1"})
			o.setFail("s", &Failure{Unreachable, errors.New("down")})
			h := start(t, Config{
				Cluster: g, Opener: o, ReapEvery: time.Millisecond, FirstDelay: time.Hour, MaxDelay: time.Hour, Interval: time.Hour * 5,
				Queue: Limits{Events: 100, Policy: test.policy},
			})
			for i := range 300 {
				h.Topic("a").Publish(event(fmt.Sprint(i), nil), nil)
			}
			if test.removed {
				eventually(t, "the subscriber is removed", func() bool { return !g.subscribed("a", "s") })
				continue
			}
			s := h.Stats().Topics[0].Receivers[0]
			got := []uint64{s.Offered, s.Queued, s.Dropped[QueueFull]}
			if diff := cmp.Diff(got, []uint64{300, 100, 200}); diff != "" {
				t.Errorf("offered, queued, dropped: got (-) want (+):\n%s", diff)
			}
		}
	})
}

func TestDrain(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a")
		g.subscribe("a", "s", topics.Setting{Key: "retryCount", Value: "-1"})
		h := start(t, Config{Cluster: g, Opener: o, FirstDelay: time.Hour, MaxDelay: time.Hour, Interval: 5 * time.Hour})
		h.Topic("a").Publish(event("x", nil), nil)
		if left := h.Drain(context.Background()); left != 0 {
			t.Errorf("got %d left, want 0", left)
		}
		o.setFail("s", &Failure{Unreachable, errors.New("down")})
		h.Topic("a").Publish(event("y", nil), nil)
		if left := h.Drain(context.Background()); left != 1 {
			t.Errorf("Drain() = %d, want 1: it must not wait for an unreachable receiver", left)
		}
	})
}

type fakeTap struct {
	noSink
	mu  sync.Mutex
	got map[topics.ID]int
}

func (f *fakeTap) Wants(topics.ID) bool { return true }

func (f *fakeTap) Push(id topics.ID, _ *Event, _ bool) { f.mu.Lock(); f.got[id]++; f.mu.Unlock() }

func TestTapSeesOneHop(t *testing.T) {
	g, o := newGroup(), newOpener()
	g.create("a", "b", "c")
	g.link("a", "b", 1)
	g.link("b", "c", 0)
	h := New(Config{Cluster: g, Opener: o})
	tap := &fakeTap{got: make(map[topics.ID]int)}
	h.Tap(tap)
	h.Topic("a").Publish(event("x", nil), nil)
	h.Topic("a").Publish(event("x", map[string]string{"cost": "9"}), nil)
	want := map[topics.ID]int{h.Topic("a").ID(): 2, h.Topic("b").ID(): 1}
	if diff := cmp.Diff(tap.got, want); diff != "" {
		t.Errorf("got (-) want (+):\n%s", diff)
	}
}

func TestRetryCount(t *testing.T) {
	tests := []struct {
		text string
		want int
	}{{"", 0}, {"abc", 0}, {"10abc", 10}, {"-1", -1}, {"-2", 0}, {" 3", 3}}
	for _, test := range tests {
		s := topics.Subscription{QoS: []topics.Setting{{Key: "retryCount", Value: test.text}}}
		if got := retries(&s); got != test.want {
			t.Errorf("%q: got %d, want %d", test.text, got, test.want)
		}
	}
}

func TestLinkIsReopenedWhenItsAddressChanges(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, o := newGroup(), newOpener()
		g.create("a")
		link := func(address string, cost int32) {
			remote := topics.Remote{Identity: topics.Identity{Name: "topic.x"}, Proxy: []byte(address)}
			g.Commit(fsm.Link{From: "a", Remote: &remote, Cost: cost, Replace: true})
		}
		h := start(t, Config{Cluster: g, Opener: o})
		sender := func() *fakeSender {
			h.Topic("a").Publish(event("x", nil), nil)
			virtual.Wait() // a timer also wakes a new sender, and may be first
			o.mu.Lock()
			defer o.mu.Unlock()
			return o.by["a/topic.x"]
		}
		link("one", 0)
		first := sender()
		link("one", 5)
		if sender() != first {
			t.Error("changing the cost replaced the receiver")
		}
		h.Topic("a").Publish(event("expensive", map[string]string{"cost": "6"}), nil)
		if got := sender().got; slices.Contains(got, "expensive") {
			t.Errorf("an event of cost 6 crossed the link after its cost became 5: got %v", got)
		}
		link("two", 5)
		if second := sender(); second == first || len(second.got) != 1 {
			t.Error("changing the address did not replace the sender")
		}
	})
}

// One proposal holds at most maxVerdicts removals. The rest are scheduled for the next one immediately.
func TestReaperLimitsRemovalsPerProposal(t *testing.T) {
	p := &reaper{}
	set := map[*Receiver]Failure{}
	for range maxVerdicts + 5 {
		set[&Receiver{}] = Failure{}
	}
	added := wake.NewSignal()
	for i, want := range []int{maxVerdicts, 5} {
		if got := len(p.take(&set, added)); got != want {
			t.Errorf("proposal %d: removals = %d, want %d", i+1, got, want)
		}
		if more := len(added) == 1; more != (i == 0) {
			t.Errorf("after proposal %d: another scheduled = %t, want %t", i+1, more, !more)
		}
		if i == 0 {
			<-added
		}
	}
}

func (*fakeTap) ValuesChanged(latest.Topic) {}

func (*fakeTap) PutForGroups(topics.ID, string, *Event, *Burst) {}
