package native

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/delivery"
)

// commitInTurn publishes the payloads on the subjects in turn, and does not end the read.
func (c *testClient) commitInTurn(subjects []string, payloads ...string) {
	for i, p := range payloads {
		c.Publish([]byte(subjects[i%len(subjects)]), &Msg{Data: []byte(p)})
	}
	c.Commit()
}

func (c *testClient) sendInTurn(subjects []string, payloads ...string) {
	c.commitInTurn(subjects, payloads...)
	c.Flush()
}

// takeEntries empties a client's queue, and returns the number of messages in each entry.
func (c *testClient) takeEntries() (counts []int) {
	for _, i := range c.queue.take(math.MaxInt).items {
		counts = append(counts, i.event.Count())
	}
	return counts
}

func TestOnlySmallUnsharedBundlesOfUnlimitedQueuesShareAnEntry(t *testing.T) {
	atLimit := maxParceled - envelopeHead - len("a") - msgHead
	for name, test := range map[string]struct {
		subscription             string
		size, subscribers, limit int
		want                     []int
	}{
		"small":          {subscription: "*", size: 1, subscribers: 1, want: []int{10}},
		"queue group":    {subscription: "* g", size: 1, subscribers: 1, want: []int{10}},
		"at the limit":   {subscription: "*", size: atLimit, subscribers: 1, want: []int{8, 2}},
		"over the limit": {subscription: "*", size: atLimit + 1, subscribers: 1, want: slices.Repeat([]int{1}, 10)},
		"shared":         {subscription: "*", size: 1, subscribers: 2, want: slices.Repeat([]int{1}, 10)},
		"queue limit":    {subscription: "*", size: 1, subscribers: 1, limit: 100, want: slices.Repeat([]int{1}, 10)},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNet(t, newGroup(t)).start("n1")
			n.SetQueue(test.limit, 0)
			var to *testClient
			for range test.subscribers {
				to = connect(t, n, test.subscription)
			}
			connect(t, n).sendInTurn([]string{"a", "b"}, slices.Repeat([]string{strings.Repeat("x", test.size)}, 10)...)
			if d := cmp.Diff(test.want, to.takeEntries()); d != "" {
				t.Error(d)
			}
		})
	}
}

func TestMessagesInAnOpenParcelCountAsQueued(t *testing.T) {
	for name, queued := range map[string]func(*testClient) uint64{
		"Mark":     func(c *testClient) uint64 { return c.Mark() },
		"Usage":    func(c *testClient) uint64 { return c.Usage().Backlog },
		"Stats":    func(c *testClient) uint64 { return uint64(c.native.Stats().Queued) },
		"ByTopic":  func(c *testClient) uint64 { return c.native.ByTopic()[0].Queued },
		"unsent":   func(c *testClient) uint64 { return uint64(c.queue.unsent()) },
		"stop":     func(c *testClient) uint64 { return c.queue.stop() },
		"Close":    func(c *testClient) uint64 { c.Close(); return c.native.Stats().Removed },
		"SetQueue": func(c *testClient) uint64 { c.native.SetQueue(100, 0); return uint64(c.queue.events.Waiting()) },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNet(t, newGroup(t)).start("n1")
			to := connect(t, n, "*")
			connect(t, n).commitInTurn([]string{"a", "b"}, "1", "2", "3")
			if got := queued(to); got != 3 {
				t.Errorf("%d messages are counted, want 3", got)
			}
		})
	}
}

func TestParcelIsAsOldAsItsFirstMessage(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		from, to := connect(t, n), connect(t, n, "*")
		from.commitInTurn([]string{"a"}, "1")
		time.Sleep(time.Minute)
		from.send("b", "2")
		if got := to.Usage().Oldest; got != time.Minute {
			t.Errorf("the backlog's age is %v, want a minute", got)
		}
		to.expect("0 a 1", "0 b 2")
		from.commitInTurn([]string{"a"}, "3")
		to.expect("0 a 3")
		from.Flush()
		time.Sleep(time.Minute)
		from.send("a", "4")
		if got := to.Usage().Oldest; got != 0 {
			t.Errorf("the age of a new read's message is %v", got)
		}
	})
}

func TestTakeStopsAtAMarkBetweenSmallMessages(t *testing.T) {
	n := newNet(t, newGroup(t)).start("n1")
	from, to := connect(t, n), connect(t, n, "*")
	from.commitInTurn([]string{"a", "b"}, "1", "2")
	mark := to.Mark()
	from.sendInTurn([]string{"a", "b"}, "3", "4")
	if taken := to.Take(nil, mark); len(taken) != 2 || !to.Passed(mark) {
		t.Errorf("%d messages were taken up to the mark, want 2", len(taken))
	}
	to.expect("0 a 3", "0 b 4")
}

func TestParcelIsSentAsTheFramesOfItsBundles(t *testing.T) {
	framesOf := func(put func(s *sender, topic topics.ID, e envelope, msgs []Msg, b *delivery.Burst)) (frames [][]byte) {
		near, far := newStreams()
		s := &sender{stream: &gatedStream{stream: near, open: true}, queue: newAlone(Config{}).newQueue(delivery.Owner{}, new(atomic.Uint64))}
		var b delivery.Burst
		for i := range 3 {
			put(s, topics.ID(i<<50), envelope{[]byte{'a' + byte(i)}, []byte("g"), 1}, make([]Msg, i+1), &b)
		}
		b.Flush()
		if len(far.in) > 0 {
			t.Error("a publisher wrote several frames, which might have blocked it")
		}
		s.send()
		for len(far.in) > 0 {
			frames = append(frames, <-far.in)
		}
		return frames
	}
	want := framesOf(func(s *sender, topic topics.ID, e envelope, msgs []Msg, b *delivery.Burst) {
		s.put(item{topic, e.bundle(msgs)}, 0, b)
	})
	got := framesOf(func(s *sender, topic topics.ID, e envelope, msgs []Msg, b *delivery.Burst) {
		s.putInParcel(nil, &router{topic: topic, burst: b}, &e, msgs, 0)
	})
	if d := cmp.Diff(want, got); d != "" || len(got) != 3 || got[1][0] != frameBundle || got[2][0] != frameLastBundle {
		t.Errorf("frames %q: %s", got, d)
	}
}

func TestBundleWithTheTagOfParcelsIsRefused(t *testing.T) {
	bundle := envelope{subject: []byte("a"), hops: 1}.bundle([]Msg{{}})
	if err := (&router{native: newAlone(Config{})}).receive(parcelTag, bundle.Tail); !errors.Is(err, errFrame) {
		t.Errorf("err = %v, want errFrame", err)
	}
}

func TestBacklogOfParcelsStaysWithinTheBudget(t *testing.T) {
	const memory, sent = 1 << 20, 30_000
	for name, spool := range map[string]int64{"spooled": 1 << 30, "dropped": 0} {
		t.Run(name, func(t *testing.T) {
			budget := delivery.NewBudget(delivery.BudgetConfig{Memory: memory, SpoolDir: t.TempDir(), SpoolBytes: spool, Stall: time.Minute})
			if err := budget.Open(); err != nil {
				t.Fatal(err)
			}
			defer budget.Close()
			subjects := []string{"a", "b", "c"}
			g := newGroup(t, "a", "b", "c", "d")
			n := New(Config{Cluster: g, Hub: delivery.New(delivery.Config{Cluster: g, Opener: noIceOpener{}, Budget: budget})})
			from, to := connect(t, n), connect(t, n, "*")
			var want []string
			for payloads := range slices.Chunk(numbers(sent, "%0200d"), 300) {
				from.sendInTurn(subjects, payloads...)
				for i, p := range payloads {
					want = append(want, "0 "+subjects[i%3]+" "+p)
				}
				if used, _ := budget.Memory(); used > 2*memory {
					t.Fatalf("the queue holds %d bytes", used)
				}
			}
			from.sendInTurn([]string{"d"}, "newest")
			want = append(want, "0 d newest")
			if counts := n.ByTopic()[g.View().Graph.ID("d")]; counts.Queued != 1 || counts.Lost() != 0 {
				t.Errorf("the topic that lost nothing has %+v", counts)
			}
			var got []string
			for len(got) == 0 || got[len(got)-1] != want[sent] {
				got = append(got, to.receive(1)...)
			}
			got, want = got[:len(got)-1], want[:sent]
			if complete := len(got) == sent; complete != (spool > 0) || !slices.Equal(got, want[sent-len(got):]) {
				t.Errorf("%d of %d messages arrived, or not the newest in order", len(got), sent)
			}
			for i, name := range subjects {
				arrived := uint64(len(got)+i) / 3
				counts := n.ByTopic()[g.View().Graph.ID(name)]
				if counts.Delivered != arrived || counts.Lost() != sent/3-arrived || counts.Queued != 0 {
					t.Errorf("topic %s: %+v after %d messages have arrived", name, counts, arrived)
				}
			}
		})
	}
}

func TestBudgetCountsSmallMessagesAtTheEndOfTheirRead(t *testing.T) {
	for name, publish := range map[string]func(t *testing.T, here, there *Native){
		"client":       func(t *testing.T, here, _ *Native) { connect(t, here).sendInTurn([]string{"a", "b"}, "1", "2") },
		"another node": func(t *testing.T, _, there *Native) { connect(t, there).sendInTurn([]string{"a", "b"}, "1", "2") },
		"event": func(t *testing.T, here, _ *Native) {
			if err := here.PublishSubject(t.Context(), "a", Message{}); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				g := newGroup(t)
				net := newNet(t, g)
				here, there := net.start("n1"), net.start("n2")
				connect(t, here, "*")
				publish(t, here, there)
				virtual.Wait()
				if used, _ := here.budget.Memory(); used == 0 {
					t.Error("the budget counts nothing")
				}
			})
		})
	}
}

// modelClient predicts what a client receives, one message at a time.
type modelClient struct {
	*testClient
	subscriptions []*modelSubscription
	permitted     string // the pattern of the client's grant
	queued        []modelMessage
}

type modelSubscription struct {
	id, pattern     string
	received, limit int
}

type modelMessage struct{ id, subject, data string }

func (c *modelClient) permits(name string) bool { return subject.Matches(c.permitted, []byte(name)) }

func (c *modelClient) offer(name, data string) {
	for _, s := range c.subscriptions {
		if s.received < s.limit && c.permits(name) && subject.Matches(s.pattern, []byte(name)) {
			s.received++
			c.queued = append(c.queued, modelMessage{s.id, name, data})
		}
	}
}

// check takes the client's messages. Its subscriptions do not overlap, so their order is defined.
func (c *modelClient) check() {
	var want, got []string
	for _, m := range c.queued {
		if c.permits(m.subject) {
			want = append(want, m.id+" "+m.subject+" "+m.data)
		}
	}
	c.queued = nil
	for c.queue.len() > 0 {
		got = append(got, c.receive(0)...)
	}
	if d := cmp.Diff(want, got, cmpopts.EquateEmpty()); d != "" {
		c.t.Fatal(d)
	}
}

// change subscribes, unsubscribes or replaces the grant.
func (c *modelClient) change(random *rand.Rand, step int) {
	pattern := []string{"x.a", "x.b", "y.*"}[random.IntN(3)]
	i := slices.IndexFunc(c.subscriptions, func(s *modelSubscription) bool { return s.pattern == pattern && s.received < s.limit })
	switch {
	case random.IntN(4) == 0:
		c.permitted = []string{">", ">", "x.*", "*.a"}[random.IntN(4)]
		c.Limit(granted("me", "|"+c.permitted))
	case i >= 0:
		s := c.subscriptions[i]
		s.limit = s.received + random.IntN(20)
		c.Unsubscribe(s.id, uint64(s.limit))
	default:
		s := &modelSubscription{id: strconv.Itoa(step), pattern: pattern, limit: math.MaxInt}
		if err := c.Subscribe(s.id, pattern, ""); err == nil { // or else the grant denies it
			c.subscriptions = append(c.subscriptions, s)
		}
	}
	c.Settle()
}

func TestMixedSubjectsArriveInOrderUnderDrawnChanges(t *testing.T) {
	subjects := []string{"x.a", "x.b", "y.a", "y.b"}
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				net := newNet(t, newGroup(t, "x.a", "y.b"))
				nodes := []*Native{net.start("n1"), net.start("n2")}
				from := connect(t, nodes[0])
				var clients []*modelClient
				for range 1 + random.IntN(3) {
					clients = append(clients, &modelClient{testClient: connect(t, nodes[random.IntN(2)]), permitted: ">"})
				}
				for step := range 200 {
					switch c := clients[random.IntN(len(clients))]; random.IntN(4) {
					case 0:
						c.change(random, step)
					case 1:
						c.check()
					default:
						for i := range random.IntN(30) {
							name := subjects[random.IntN(len(subjects))]
							data := fmt.Sprint(step, "/", i, strings.Repeat(".", []int{0, 0, 900, maxParceled}[random.IntN(4)]))
							from.Publish([]byte(name), &Msg{Data: []byte(data)})
							for _, c := range clients {
								c.offer(name, data)
							}
						}
						from.Flush()
					}
					virtual.Wait()
				}
				for _, c := range clients {
					c.check()
				}
			})
		})
	}
}

// unreadNode adds a subscription of another node to all subjects. Only a publisher writes its stream, while open is set.
func unreadNode(n *Native, open bool) (_ *subscription, frames chan []byte) {
	near, far := newStreams()
	o := &outlet{patterns: map[pattern]*subscription{}}
	o.stream = &gatedStream{stream: near, open: open}
	o.queue = n.newQueue(delivery.Owner{Kind: "node"}, new(atomic.Uint64))
	n.setPattern(o, pattern{subject: ">"}, 1)
	return o.patterns[pattern{subject: ">"}], far.in
}

func TestPublisherWritesASingleSmallMessageItself(t *testing.T) {
	n := newNet(t, newGroup(t)).start("n1")
	_, frames := unreadNode(n, true)
	from := connect(t, n)
	for i := range 2 {
		from.send("a", "x")
		if len(frames) != i+1 {
			t.Errorf("%d frames after %d messages", len(frames), i+1)
		}
	}
}

func TestRequestedPauseSlowsSmallMessages(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		s, _ := unreadNode(n, false)
		s.behind.Store(&remotePressure{pause: maxPause, until: math.MaxInt64})
		began := time.Now()
		connect(t, n).sendInTurn([]string{"a", "b"}, numbers(paceBytes/1000, "%01000d")...)
		if took := time.Since(began); took != maxPause {
			t.Errorf("the publisher paused for %v, want %v", took, maxPause)
		}
	})
}

func TestPublisherWaitsForTheSpoolOfAnotherNodesParcels(t *testing.T) {
	const memory, sent = 1 << 20, 40_000
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // or the spool might keep up with a publisher that does not wait
	for name, perRead := range map[string]int{"no parcel is full": 10, "some are": 100, "a single read": sent} {
		t.Run(name, func(t *testing.T) {
			budget := delivery.NewBudget(delivery.BudgetConfig{Memory: memory, SpoolDir: t.TempDir(), SpoolBytes: 1 << 30, Stall: time.Minute})
			if err := budget.Open(); err != nil {
				t.Fatal(err)
			}
			defer budget.Close()
			g := newGroup(t)
			n := New(Config{Cluster: g, Hub: delivery.New(delivery.Config{Cluster: g, Opener: noIceOpener{}, Budget: budget})})
			s, _ := unreadNode(n, false)
			defer s.outlet.queue.close()
			from, payloads := connect(t, n), numbers(10, "%0500d")
			for published := 10; published <= sent; published += 10 {
				from.commitInTurn([]string{"a", "b"}, payloads...)
				if published%perRead == 0 {
					from.Flush()
				}
				if used, _ := budget.Memory(); used > 2*memory {
					t.Fatalf("the queue holds %d bytes", used)
				}
			}
			if queued := s.outlet.queue.unsent(); queued != sent {
				t.Errorf("%d of %d messages are queued", queued, sent)
			}
		})
	}
}

func TestSmallMessagesForAnotherNodeShareAnEntry(t *testing.T) {
	n := newNet(t, newGroup(t)).start("n1")
	s, _ := unreadNode(n, false)
	connect(t, n).sendInTurn([]string{"a", "b"}, "1", "2", "3")
	s.outlet.take()
	if entries := s.outlet.held.items; len(entries) != 1 || entries[0].event.Count() != 3 {
		t.Errorf("3 messages take %d entries, want 1", len(entries))
	}
}

func TestStreamThatFailsWithinAReadLeavesItsMessagesInOneCountedEntry(t *testing.T) {
	n := newNet(t, newGroup(t)).start("n1")
	to := connect(t, n, "*")
	far, near := newStreams()
	for _, name := range []string{"a", "b"} {
		bundle := envelope{subject: []byte(name), hops: 1}.bundle([]Msg{{Data: []byte("x")}})
		far.out <- append(frameHead(frameBundle, 0), bundle.Tail...)
	}
	far.out <- frameHead(frameRepeat, 1)
	if err := n.readEvents(&inlet{}, near); !errors.Is(err, errNothingToRepeat) {
		t.Fatalf("err = %v, want errNothingToRepeat", err)
	}
	if used, _ := n.budget.Memory(); used == 0 {
		t.Error("the budget counts nothing")
	}
	if d := cmp.Diff([]int{2}, to.takeEntries()); d != "" {
		t.Error(d)
	}
}

func TestClockIsReadAgainAfterAFullParcel(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		from, to := connect(t, n), connect(t, n, "*")
		from.commitInTurn([]string{"a", "b"}, numbers(parcelBytes/2000+1, "%02000d")...)
		to.takeEntries()
		time.Sleep(time.Minute) // as if the publisher had waited for the spool
		from.send("a", "x")
		if got := to.Usage().Oldest; got != 0 {
			t.Errorf("the age of a message after the wait is %v", got)
		}
	})
}

func TestStoppedQueueTakesNoMessageOfAnySize(t *testing.T) {
	n := newNet(t, newGroup(t)).start("n1")
	to := connect(t, n, "*")
	to.queue.stop()
	connect(t, n).sendInTurn([]string{"a", "b"}, "small", strings.Repeat("x", maxParceled))
	if queued := to.queue.len(); queued != 0 {
		t.Errorf("%d messages are queued", queued)
	}
}
