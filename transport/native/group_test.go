package native

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// groupCluster has the durable topic "orders" with the queue group "billing".
type groupCluster struct {
	*net
	nodes []*groupNode

	mu       sync.Mutex
	received map[string]int // by payload
	acked    map[string]bool
	setAside map[string]bool
	ackedAt  map[string]time.Time // of the first acknowledgement
	diskFull bool                 // no event can be set aside
}

type groupNode struct {
	*Native
	hub    *delivery.Hub
	queues *delivery.Budget // of the hub
	spool  string
	stalls stalls
	sender atomic.Pointer[groupSender] // the latest
}

func (n *groupNode) Subscriber(r *delivery.Receiver, t *topics.Topic, s *topics.Subscription) delivery.Sender {
	sender := n.GroupSender(r, t.Name, s.Group)
	n.sender.Store(sender.(*groupSender))
	return sender
}

func (*groupNode) HandoverNote(string) []byte { return nil }

func (*groupNode) Link(*delivery.Receiver, *topics.Topic, *topics.Link) delivery.Sender { return nil }

func startGroupCluster(t *testing.T, nodes int, retry time.Duration) *groupCluster {
	return startGroupClusterWithMemory(t, nodes, retry, delivery.DefaultMemory)
}

func startGroupClusterWithMemory(t *testing.T, nodes int, retry time.Duration, memory int64) *groupCluster {
	return startGroupClusterWithBudget(t, nodes, retry, memory, 1<<30)
}

func startGroupClusterWithBudget(t *testing.T, nodes int, retry time.Duration, memory, spool int64) *groupCluster {
	g := newGroup(t, "orders")
	g.do(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders", Durable: true, Keep: time.Second, Retry: retry}})
	g.do(t, fsm.AddGroup{Topic: "orders", Name: "billing"})
	c := &groupCluster{net: newNet(t, g), received: map[string]int{}, acked: map[string]bool{}, setAside: map[string]bool{}, ackedAt: map[string]time.Time{}}
	for i := range nodes {
		n := &groupNode{spool: t.TempDir()}
		budget := delivery.NewBudget(delivery.BudgetConfig{Memory: memory, SpoolDir: n.spool, SpoolBytes: spool, Sync: time.Second})
		if err := budget.Open(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(budget.Close)
		n.queues = budget
		n.hub = delivery.New(delivery.Config{Cluster: g, Opener: n, Budget: budget, Record: c.record,
			Ping:    func(context.Context, []byte) *delivery.Failure { panic("a group has no proxy") },
			Workers: func(topic, group string) int { return n.Workers(topic, group) }})
		n.Native = c.start(fmt.Sprint("n", i), n.stalls.configure, func(config *Config) { config.Hub = n.hub })
		n.hub.Tap(n.Native)
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { n.hub.Run(ctx) })
		t.Cleanup(func() { cancel(); running.Wait() })
		n.hub.Resume()
		c.nodes = append(c.nodes, n)
	}
	return c
}

func (c *groupCluster) record(_ string, _ delivery.Recipient, _ time.Time, e proto.Event) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.diskFull {
		return nil
	}
	payload, _ := Data(e.Encaps)
	c.setAside[string(payload)] = true
	return []byte("{}\n")
}

func (c *groupCluster) with(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// publish returns once the events are acknowledged. Their payloads are prefix0, prefix1 and so on.
func (c *groupCluster) publish(node int, prefix string, events int) {
	c.t.Helper()
	publisher := connect(c.t, c.nodes[node].Native)
	for _, payload := range numbers(events, prefix+"%d") {
		publisher.Publish([]byte("orders"), &Msg{Data: []byte(payload)})
		if _, err := publisher.Burst().Accepted(true); err != nil {
			c.t.Fatal(err)
		}
	}
	publisher.Commit()
	if err := publisher.Burst().Confirm(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
}

// want checks the number of events that were acknowledged, that were set aside, and that arrived again.
func (c *groupCluster) want(acked, setAside, repeats int) {
	c.t.Helper()
	virtual.Wait()
	c.with(func() {
		if len(c.acked) != acked || len(c.setAside) != setAside || c.repeats() != repeats {
			c.t.Errorf("%d acknowledged, %d set aside, %d repeats; want %d, %d, %d",
				len(c.acked), len(c.setAside), c.repeats(), acked, setAside, repeats)
		}
	})
}

func (c *groupCluster) repeats() (n int) {
	for _, times := range c.received {
		n += times - 1
	}
	return n
}

func (c *groupCluster) findings(node int) string { return fmt.Sprint(c.nodes[node].hub.Findings()) }

// handler returns a worker's answer to an event, or "" for none. progress sends +WPI.
type handler func(ctx context.Context, payload string, progress func()) string

func acksAfter(d time.Duration) handler {
	return func(ctx context.Context, _ string, _ func()) string {
		select {
		case <-time.After(d):
			return "+ACK"
		case <-ctx.Done():
			return ""
		}
	}
}

func answers(text string) handler {
	return func(context.Context, string, func()) string { return text }
}

// messageOf returns a message whose text may start with a header block.
func messageOf(text string) Msg {
	m := Msg{Data: []byte(text)}
	if header, _, found := strings.Cut(text, "\r\n\r\n"); found {
		m.Header = len(header) + len("\r\n\r\n")
	}
	return m
}

var frozen = acksAfter(1000 * time.Hour)

type testWorker struct {
	client  *Client
	handled int
	kill    func()
}

// work starts a worker that handles one event at a time, like a subscription of nats.go.
func (c *groupCluster) work(node int, pattern string, handle handler) *testWorker {
	client := connect(c.t, c.nodes[node].Native, pattern+" billing")
	w := &testWorker{client: client.Client}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	w.kill = func() { cancel(); running.Wait(); client.Close(); client.EndAnswers() }
	c.t.Cleanup(w.kill)
	type message struct{ reply, payload string }
	buffer := make(chan message, 100_000)
	running.Go(func() {
		for ctx.Err() == nil {
			taken := client.Take(nil, math.MaxUint64)
			for _, d := range taken {
				for m := new(Msg); d.Next(m); {
					if !strings.Contains(string(m.Data[:m.Header]), "floe.id: ") || string(d.Subject) != "orders" {
						c.t.Errorf("got %q on %q, want an id and the topic", m.Data, d.Subject)
					}
					c.with(func() { c.received[string(m.Data[m.Header:])]++ })
					buffer <- message{string(m.Reply), string(m.Data[m.Header:])}
				}
			}
			if len(taken) == 0 {
				select {
				case <-client.wake:
				case <-ctx.Done():
				}
			}
		}
	})
	running.Go(func() {
		for ctx.Err() == nil {
			select {
			case m := <-buffer:
				send := func(text string) { client.Acknowledge([]byte(m.reply), messageOf(text)); client.Flush() }
				answer := handle(ctx, m.payload, func() { send("+WPI") })
				if answer == "+ACK" {
					c.noteAck(w, m.payload)
				}
				if answer != "" {
					send(answer)
				}
			case <-ctx.Done():
			}
		}
	})
	return w
}

func (c *groupCluster) noteAck(w *testWorker, payload string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.acked[payload] {
		c.ackedAt[payload] = time.Now()
	}
	c.acked[payload] = true
	w.handled++
}

// onEitherNode runs a test with its worker at the node that has the backlog, n0, and at another.
func onEitherNode(t *testing.T, retry time.Duration, test func(t *testing.T, c *groupCluster, at int)) {
	for at, name := range []string{"same node", "other node"} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) { test(t, startGroupCluster(t, 2, retry), at) })
		})
	}
}

func TestGroupWithoutWorkersKeepsItsEventsBeyondKeep(t *testing.T) {
	onEitherNode(t, time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.publish(0, "e", 200)
		time.Sleep(10 * time.Minute)
		if got := c.findings(0); !strings.Contains(got, `queue group "billing" of topic "orders" has no worker`) {
			t.Errorf("findings: %s", got)
		}
		c.work(at, "*", acksAfter(0))
		time.Sleep(10 * time.Millisecond)
		c.want(200, 0, 0)
		if got := c.findings(0); got != "[]" || c.nodes[0].Workers("orders", "billing") != 1 {
			t.Errorf("findings: %s", got)
		}
	})
}

func TestWaitingInAWorkersBufferCostsNoTime(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", acksAfter(50*time.Second))
		c.publish(0, "e", 100)
		time.Sleep(101 * 50 * time.Second)
		c.want(100, 0, 0)
	})
}

func TestInProgressExtendsAnEventAndThoseBehindIt(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.publish(0, "e", 3)
		time.Sleep(time.Minute) // the group has no worker at first
		c.work(at, "orders", func(_ context.Context, _ string, progress func()) string {
			for range 10 {
				time.Sleep(20 * time.Second)
				progress()
			}
			return "+ACK"
		})
		time.Sleep(150 * time.Second)
		if got := c.findings(0); got != "[]" {
			t.Errorf("findings: %s", got)
		}
		time.Sleep(10 * time.Minute)
		c.want(3, 0, 0)
	})
}

func TestSlowOrFrozenWorkerDoesNotStarveAFastOne(t *testing.T) {
	for name, other := range map[string]handler{"slow": acksAfter(time.Second), "frozen": frozen} {
		t.Run(name, func(t *testing.T) {
			onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
				c.work(at, "orders", other)
				fast := c.work(0, "orders", acksAfter(time.Millisecond))
				c.publish(0, "warm", 1)
				time.Sleep(time.Second)
				c.publish(0, "e", 1999)
				time.Sleep(5 * time.Second)
				c.with(func() {
					if fast.handled < 2000-groupWindow*2/3 {
						t.Errorf("the fast worker has handled %d events", fast.handled)
					}
				})
				time.Sleep(3 * time.Minute) // the frozen worker's events go to the other one
				c.with(func() {
					if len(c.acked) != 2000 || c.repeats() > groupWindow || name == "slow" && c.repeats() > 0 {
						t.Errorf("%d acknowledged, %d repeats", len(c.acked), c.repeats())
					}
				})
			})
		})
	}
}

func TestTimeoutsOfAHungWorkerDoNotIdleTheOthers(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", frozen)
		for range 3 {
			c.work(0, "orders", acksAfter(time.Second))
		}
		time.Sleep(time.Second)
		c.publish(0, "e", 210) // the hung worker gets a quarter, which the others need 18 s for
		time.Sleep(85 * time.Second)
		virtual.Wait()
		c.with(func() {
			if len(c.acked) != 210 || len(c.setAside) != 0 {
				t.Errorf("%d acknowledged, %d set aside", len(c.acked), len(c.setAside))
			}
		})
	})
}

func TestUnansweredEventIsSetAsideWhileOthersAreAcknowledged(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", func(_ context.Context, payload string, _ func()) string {
			if payload == "bad0" {
				return ""
			}
			return "+ACK"
		})
		c.publish(0, "bad", 1)
		for i := range 10 {
			time.Sleep(25 * time.Second)
			c.publish(0, fmt.Sprint(i, "-"), 1)
		}
		time.Sleep(time.Second)
		c.want(10, 1, 2)
	})
}

func TestEventsOfALostWorkerAreRepeatedAtOnce(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		w := c.work(at, "orders", frozen)
		c.publish(0, "e", 100)
		time.Sleep(time.Second)
		c.work(0, "orders", acksAfter(0))
		w.kill()
		time.Sleep(time.Second)
		c.want(100, 0, min(100, groupWindow))
	})
}

func TestEventsOfALostWorkerAreRepeatedInParallel(t *testing.T) {
	for _, lost := range []string{"worker", "stream"} {
		t.Run(lost, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := startGroupCluster(t, 2, 5*time.Second)
				w := c.work(1, "orders", frozen)
				c.publish(0, "e", 100)
				time.Sleep(time.Second)
				for range 10 {
					c.work(0, "orders", acksAfter(time.Second))
				}
				if lost == "stream" {
					c.nodes[0].stalls.streams[0].Abort()
					virtual.Wait()
				}
				w.kill()
				time.Sleep(15 * time.Second)
				c.want(100, 0, 100)
			})
		})
	}
}

func TestOnlyTheEventThatCrashesItsWorkersIsSetAside(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.publish(0, "e", 100)
		for range 20 {
			w := c.work(at, "orders", func(ctx context.Context, payload string, progress func()) string {
				if payload == "e50" {
					return frozen(ctx, payload, progress)
				}
				return "+ACK"
			})
			time.Sleep(time.Second)
			w.kill()
		}
		c.with(func() {
			if len(c.acked) != 99 || len(c.setAside) != 1 || !c.setAside["e50"] {
				t.Errorf("%d acknowledged, set aside: %v", len(c.acked), c.setAside)
			}
		})
	})
}

func TestCrashOfAConcurrentWorkerIsTracedToItsEvent(t *testing.T) {
	onEitherNode(t, 2*time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.publish(0, "e", 100)
		for range 16 {
			var before int
			c.with(func() { before = c.received["e50"] })
			w := c.work(at, "orders", func(ctx context.Context, payload string, progress func()) string {
				time.Sleep(time.Millisecond)
				var crashed bool
				c.with(func() { crashed = c.received["e50"] > before })
				if crashed {
					return frozen(ctx, payload, progress)
				}
				return "+ACK"
			})
			time.Sleep(time.Second)
			w.kill()
		}
		c.with(func() {
			if len(c.acked) != 99 || len(c.setAside) != 1 || !c.setAside["e50"] {
				t.Errorf("%d acknowledged, set aside: %v", len(c.acked), c.setAside)
			}
		})
	})
}

func TestRefusedEventGoesToAnotherWorker(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", answers("-NAK"))
		c.work(0, "orders", acksAfter(0))
		for i := range 50 {
			c.publish(0, fmt.Sprint(i, "-"), 1)
			time.Sleep(time.Second)
		}
		c.with(func() {
			// The refusing worker may get each new event, but never a repeat.
			if len(c.acked) != 50 || len(c.setAside) != 0 || slices.Max(slices.Collect(maps.Values(c.received))) != 2 {
				t.Errorf("%d acknowledged, %d set aside; received %v", len(c.acked), len(c.setAside), c.received)
			}
		})
	})
}

func TestOnlyNewAnswersToAnOldConnectionsEventsExtendTheTime(t *testing.T) {
	for name, test := range map[string]struct {
		next    func(token) token
		repeats int
	}{
		"new":      {func(token) token { return new(tokenSource).next() }, 0},
		"repeated": {func(last token) token { return last }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
				w := c.work(at, "orders", frozen)
				c.publish(0, "e", 1)
				old := new(tokenSource).next()
				for range 10 {
					time.Sleep(10 * time.Second)
					old = test.next(old)
					w.client.Acknowledge(appendAnswerSubject(nil, old, c.nodes[0].origin), Msg{})
					w.client.Flush()
				}
				c.want(0, 0, test.repeats)
			})
		})
	}
}

func TestEventsBehindABrokenStreamAreRepeatedAtOnce(t *testing.T) {
	for i, direction := range []string{"events", "answers"} {
		t.Run(direction, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := startGroupCluster(t, 2, 0)
				c.work(1, "orders", frozen)
				c.publish(0, "e", 10)
				time.Sleep(time.Second)
				c.work(0, "orders", acksAfter(0))
				c.nodes[0].stalls.streams[i].Abort()
				time.Sleep(90 * time.Millisecond)
				c.want(10, 0, 10)
				time.Sleep(time.Minute)
				if losses := c.nodes[1].Losses(); losses != nil {
					t.Errorf("a node with only workers reports %q", losses)
				}
			})
		})
	}
}

func TestStalledNodeGetsEventsOnlyWithoutAnotherWorker(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, 0)
		far, near := c.work(1, "orders", acksAfter(time.Millisecond)), c.work(0, "orders", acksAfter(time.Millisecond))
		c.nodes[0].stalls.set(true)
		c.publish(0, "a", 100)
		time.Sleep(time.Second)
		c.publish(0, "b", 100)
		time.Sleep(time.Second)
		near.kill()
		c.publish(0, "c", 10)
		time.Sleep(time.Second)
		c.want(210, 0, 0)
		if far.handled != 10 {
			t.Errorf("the stalled node got %d events, want the last 10", far.handled)
		}
	})
}

func TestRefusedEventIsSetAsideOrRepeatedButNeverDropped(t *testing.T) {
	for name, test := range map[string]struct {
		answer   string
		retry    time.Duration
		setAside int
		repeats  bool
		finding  string
	}{
		"Term":                {answer: "+TERM reason", setAside: 3, finding: "set aside"},
		"Nak with --retry":    {answer: `-NAK {"delay": 1}`, retry: time.Second, setAside: 3, repeats: true, finding: "set aside"},
		"Nak":                 {answer: "-NAK", repeats: true, finding: "has called Nak"},
		"no answer":           {repeats: true, finding: "does the worker call Ack?"},
		"-ERR":                {answer: "-ERR database is down", setAside: 3, finding: "set aside"},
		"-ERR with --retry":   {answer: "-ERR", retry: time.Second, setAside: 3, repeats: true, finding: "set aside"},
		"-ERR within --retry": {answer: "-ERR no stock", retry: time.Hour, repeats: true, finding: `with an error: \"no stock`},
		"service error":       {answer: "NATS/1.0\r\nNats-Service-Error: down\r\n\r\n+ACK", setAside: 3, finding: "set aside"},
		"any other response":  {answer: "thanks"},
		"any other header":    {answer: "NATS/1.0\r\nNote: Nats-Service-Error: -ERR\r\n\r\nno -ERR"},
	} {
		t.Run(name, func(t *testing.T) {
			onEitherNode(t, test.retry, func(t *testing.T, c *groupCluster, at int) {
				w := c.work(at, "orders", answers(test.answer))
				c.publish(0, "e", 3)
				time.Sleep(3 * time.Minute)
				if got := c.findings(0); !strings.Contains(got, test.finding) || test.finding == "" && got != "[]" {
					t.Errorf("findings: %s", got)
				}
				w.kill()
				c.work(at, "orders", acksAfter(0))
				time.Sleep(11 * time.Second)
				c.with(func() {
					kept := 0
					if test.repeats {
						kept = 3 - test.setAside
					}
					if len(c.acked) != kept || len(c.setAside) != test.setAside || c.repeats() > 0 != test.repeats {
						t.Errorf("%d acknowledged later, %d set aside, %d repeats", len(c.acked), len(c.setAside), c.repeats())
					}
				})
			})
		})
	}
}

func TestSilentWorkerIsToldApartFromNone(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", answers(""))
		c.publish(0, "e", 1)
		for _, wait := range []time.Duration{40 * time.Second, 30 * time.Second} { // before and after its first timeout
			time.Sleep(wait)
			if got := c.findings(0); !strings.Contains(got, "has workers that do not acknowledge") {
				t.Errorf("findings: %s", got)
			}
		}
	})
}

func TestGroupGetsOneCopyByEveryPathAndOtherSubscribersGetTheirs(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.group.do(t, fsm.CreateTopic{Name: "source"})
		c.group.do(t, fsm.Link{From: "source", To: "orders"})
		c.work(at, "orders", acksAfter(0))
		all, undeclared := connect(t, c.nodes[at].Native, ">"), connect(t, c.nodes[at].Native, "orders other")
		publisher := connect(t, c.nodes[0].Native)
		publisher.send("orders", "nats")
		publisher.send("source", "nats over a link")
		publish(t, c.nodes[0].Native, "orders", Message{Data: []byte("http")})
		publish(t, c.nodes[0].Native, "source", Message{Data: []byte("http over a link")})
		ev, _ := c.nodes[0].newEvent(Message{Data: []byte("from another cluster")})
		c.nodes[0].hub.Topic("orders").Deliver(ev, nil)
		time.Sleep(time.Second)
		c.want(5, 0, 0)
		if got, other := all.count(), undeclared.count(); got != 7 || other != 5 {
			t.Errorf("the wildcard got %d messages, and the undeclared group %d; want 7 and 5", got, other)
		}
	})
}

func TestRequestReachesAGroupWithoutWorkers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		publisher := connect(t, startGroupCluster(t, 1, 0).nodes[0].Native)
		if !publisher.Publish([]byte("orders"), &Msg{Reply: []byte("_INBOX.a")}) || publisher.Publish([]byte("other"), &Msg{Reply: []byte("_INBOX.a")}) {
			t.Error("want no responders only for the other subject")
		}
		publisher.Flush()
	})
}

func TestWindowLimitsTheBytesInFlight(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", frozen)
		c.publish(0, strings.Repeat("x", 900<<10), 14)
		time.Sleep(time.Second)
		c.with(func() {
			if got := len(c.received); got < 9 || got > 10 {
				t.Errorf("%d large events are in flight", got)
			}
		})
	})
}

func TestHandOverRecallsTheEventsInFlight(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		w := c.work(at, "orders", frozen)
		c.publish(0, "e", 2*groupWindow)
		time.Sleep(time.Second)
		sender := c.nodes[0].sender.Load()
		resume := c.nodes[0].hub.Pause()
		sender.Recall()
		w.kill()
		c.work(at, "orders", acksAfter(0))
		time.Sleep(time.Second)
		if waiting := sender.receiver.Waiting(); waiting != 2*groupWindow {
			t.Errorf("%d events wait", waiting)
		}
		resume()
		time.Sleep(11 * time.Second)
		c.want(2*groupWindow, 0, groupWindow)
	})
}

func TestStoreReportsATopicThatHasLostItsOnlyGroup(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.group.do(t, fsm.DropGroup{Topic: "orders", Name: "billing"})
		virtual.Wait()
		publisher := connect(t, c.nodes[0].Native)
		if publisher.Store([]byte("no.topic"), &Msg{}) || strings.Contains(c.findings(0), "refused") {
			t.Errorf("a subject without a topic is stored or reported: %s", c.findings(0))
		}
		if publisher.Store([]byte("orders"), &Msg{}) || !strings.Contains(c.findings(0), "no durable receiver") {
			t.Errorf("the event is stored, or its refusal is not reported: %s", c.findings(0))
		}
	})
}
