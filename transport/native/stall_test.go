package native

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
)

// stalls lets a test stall the streams of one node, which still carry frames.
type stalls struct {
	mu      sync.Mutex
	streams []*stream
	notify  []func(time.Time)
}

func (s *stalls) configure(c *Config) {
	c.OnStall = func(of Stream, notify func(time.Time)) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.streams, s.notify = append(s.streams, of.(*stream)), append(s.notify, notify)
	}
}

// set stalls or resumes the node's first stream.
func (s *stalls) set(stalled bool) {
	s.mu.Lock()
	notify := s.notify[0]
	s.mu.Unlock()
	if stalled {
		notify(time.Now().Add(-4 * time.Second))
	} else {
		notify(time.Time{})
	}
	virtual.Wait()
}

// interrupt stalls and resumes all of the node's streams.
func (s *stalls) interrupt() {
	virtual.Wait()
	s.mu.Lock()
	all := s.notify
	s.mu.Unlock()
	for _, notify := range all {
		notify(time.Now().Add(-4 * time.Second))
		notify(time.Time{})
	}
}

func (s *stalls) closed() bool {
	virtual.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.streams[0].closed:
		return true
	default:
		return false
	}
}

func (c *testClient) count() (n int) {
	virtual.Wait()
	for _, d := range c.Take(nil, math.MaxUint64) {
		for m := new(Msg); d.Next(m); {
			n++
		}
	}
	return n
}

func TestQueueGroupUsesAStalledStreamOnlyWithoutAnotherMember(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net, at1 := newNet(t, newGroup(t)), new(stalls)
		n1, n2, n3 := net.start("n1", at1.configure), net.start("n2"), net.start("n3")
		far := connect(t, n2, "a g")
		near, publisher := connect(t, n3, "a g"), connect(t, n1)
		for _, step := range []struct {
			stalled, nearLeaves bool
			far                 int
		}{{stalled: true}, {far: 50}, {stalled: true, nearLeaves: true, far: 100}} {
			at1.set(step.stalled)
			if step.nearLeaves {
				near.Close()
				virtual.Wait()
			}
			publisher.send("a", numbers(100, "%d")...)
			if got, rest := far.count(), near.count(); got != step.far || got+rest != 100 {
				t.Errorf("%+v: the members got %d and %d", step, got, rest)
			}
		}
	})
}

func TestStalledStreamBecomesAProblemAndDelaysNoSubscription(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net, at2 := newNet(t, newGroup(t)), new(stalls)
		n1, n2 := net.start("n1"), net.start("n2", at2.configure)
		connect(t, n2, "a")
		settled := func() uint64 {
			n2.mu.Lock()
			defer n2.mu.Unlock()
			return n2.settled("n1")
		}
		at2.set(true)
		connect(t, n1, "b") // a new stream in the other direction says nothing about this one
		if settled() != math.MaxUint64 || at2.closed() {
			t.Error("the stalled stream is waited for, or closed")
		}
		time.Sleep(reportAfter - time.Millisecond)
		if p := n2.Problems(); p != nil {
			t.Errorf("too early: %q", p)
		}
		time.Sleep(time.Millisecond)
		if p := fmt.Sprint(n2.Problems()); !strings.Contains(p, LostStream("n1")+" of node n2: the connection is silent") {
			t.Errorf("problems: %s", p)
		}
		at2.set(false)
		if p := append(n2.Problems(), n2.Losses()...); p != nil || settled() == math.MaxUint64 {
			t.Errorf("after the stall: problems %q, settled %d", p, settled())
		}
	})
}

func TestAbandonedStreamIsClosedOnceItStalls(t *testing.T) {
	type nodes struct {
		net                   *net
		publisher, subscriber *Native
	}
	for name, c := range map[string]struct {
		inlet   bool
		abandon func(nodes)
	}{
		"this node stops": {abandon: func(n nodes) { n.publisher.Drain(context.Background()) }},
		"the subscriber's node has restarted": {abandon: func(n nodes) {
			n.subscriber.Announce(context.Background(), []string{"n1"})
		}},
		"the publisher's node has restarted": {inlet: true, abandon: func(n nodes) {
			n.publisher.Announce(context.Background(), []string{"n2"})
		}},
		"the subscriber's node has left": {abandon: func(n nodes) {
			n.net.group.do(n.net.t, fsm.DropMember{ID: "n2"})
		}},
	} {
		for _, order := range []string{"stalled before", "stalled soon after", "heard from since"} {
			t.Run(name+"/"+order, func(t *testing.T) {
				virtual.Test(t, func(t *testing.T) {
					net, at1, at2 := newNet(t, newGroup(t)), new(stalls), new(stalls)
					n := nodes{net, net.start("n1", at1.configure), net.start("n2", at2.configure)}
					connect(t, n.subscriber, "a")
					end := at1
					if c.inlet {
						end = at2
					}
					end.set(order == "stalled before")
					c.abandon(n)
					virtual.Wait()
					if order == "heard from since" {
						time.Sleep(5 * time.Second)
					}
					end.set(true)
					if got, want := end.closed(), order != "heard from since"; got != want {
						t.Errorf("closed = %t, want %t", got, want)
					}
				})
			})
		}
	}
}

func TestBrokenStreamIsALossUnlessTheOtherNodeHasRestarted(t *testing.T) {
	for name, c := range map[string]struct {
		age, uptime time.Duration
		err         error
		lost        bool
	}{
		"same process":              {age: 10 * time.Second, uptime: 14 * time.Second, lost: true},
		"restarted":                 {age: 10 * time.Second, uptime: time.Second},
		"restarted before noticed":  {age: 10 * time.Second, uptime: 8 * time.Second},
		"same process, slow clock":  {age: time.Hour, uptime: 58 * time.Minute, lost: true},
		"no reply about the uptime": {age: 10 * time.Second, err: errors.New("timeout"), lost: true},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				net := newNet(t, newGroup(t))
				net.start("n1")
				n2 := net.start("n2", func(config *Config) {
					config.Uptime = func(context.Context, string) (time.Duration, error) { return c.uptime, c.err }
				})
				connect(t, n2, "a")
				time.Sleep(c.age)
				net.setCut("n1", true)
				time.Sleep(time.Second)
				net.setCut("n1", false)
				time.Sleep(3 * time.Second)
				if got := fmt.Sprint(n2.Losses()); strings.Contains(got, "of node n2 may have missed events that were published on node n1") != c.lost {
					t.Errorf("losses: %s", got)
				}
				time.Sleep(lossShown)
				connect(t, n2, "b") // a later acknowledgement must not renew the report
				virtual.Wait()
				if got := n2.Losses(); got != nil {
					t.Errorf("after ten minutes: %q", got)
				}
			})
		})
	}
}

func TestStopReportsTheEventsBehindAStalledStreamOnly(t *testing.T) {
	for _, stalled := range []bool{false, true} {
		virtual.Test(t, func(t *testing.T) {
			at1, g := new(stalls), newGroup(t, "A")
			g.do(t, fsm.SetMember{Member: fsm.Member{ID: "n2"}})
			n := newNet(t, g).start("n1", at1.configure)
			hub := n.config.Hub.(*delivery.Hub)
			a, b := newStreams()
			b.out = make(chan []byte) // never read
			a.out <- appendInterest(nil, 1, []topics.ID{hub.Topic("A").ID()})
			go n.Serve(t.Context(), "n2", b)
			defer a.Abort()
			virtual.Wait()
			for range 3 {
				publish(t, n, "A", Message{})
			}
			at1.set(stalled)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			n.Drain(ctx)
			if got := fmt.Sprint(hub.Findings()); strings.Contains(got, "events_lost 3 queued events were dropped") != stalled {
				t.Errorf("stalled %t: %s", stalled, got)
			}
		})
	}
}

func TestTimeoutIsALossAtOnceUnlessNoSubscriberCanMissEvents(t *testing.T) {
	for subscription, lost := range map[string]bool{
		"A": true, "A undeclared": true, "* billing": true, "_INBOX.>": true, "_INBOX.*.1": true,
		"A billing": false, "_INBOX.a.*": false, "_INBOX_app.a.*": false,
	} {
		virtual.Test(t, func(t *testing.T) {
			net, at2 := newNet(t, newGroup(t, "A")), new(stalls)
			net.group.do(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "A", Durable: true}})
			net.group.do(t, fsm.AddGroup{Topic: "A", Name: "billing"})
			net.start("n1")
			n2 := net.start("n2", at2.configure)
			connect(t, n2, subscription)
			at2.set(true)
			time.Sleep(16 * time.Second)
			at2.streams[0].timedOut.Store(true)
			net.setCut("n1", true)
			virtual.Wait()
			if losses, problems := n2.Losses(), n2.Problems(); (losses != nil) != lost || problems == nil {
				t.Errorf("%s: losses %q, problems %q", subscription, losses, problems)
			}
		})
	}
}

// The member on n2 takes one message and leaves. The other messages that were sent to n2 pass through two streams.
func TestMessagesOfALeavingMemberReachAnotherAfterASilence(t *testing.T) {
	for _, silent := range []string{"n2", "n3"} {
		virtual.Test(t, func(t *testing.T) {
			net, at := newNet(t, newGroup(t)), map[string]*stalls{"n2": new(stalls), "n3": new(stalls)}
			nodes := map[string]*Native{"n1": net.start("n1"), "n2": net.start("n2", at["n2"].configure), "n3": net.start("n3", at["n3"].configure)}
			leaves, stays := connect(t, nodes["n2"], "job g"), connect(t, nodes["n3"], "job g")
			leaves.Unsubscribe("0", 1)
			at[silent].interrupt()
			connect(t, nodes["n1"]).send("job", numbers(100, "%d")...)
			first, rest := leaves.count(), stays.count()
			dropped, losses := nodes[silent].Stats().DroppedBetween, nodes[silent].Losses()
			if first != 1 || rest != 99 || dropped != 0 || losses != nil {
				t.Errorf("after a silence at %s: the members got %d and %d; %d dropped; losses %q", silent, first, rest, dropped, losses)
			}
		})
	}
}

func TestLastMemberThatLeavesAfterASilenceIsNoLoss(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net, at2 := newNet(t, newGroup(t)), new(stalls)
		n1, n2 := net.start("n1"), net.start("n2", at2.configure)
		leaves := connect(t, n2, "job g")
		leaves.Unsubscribe("0", 3)
		at2.interrupt()
		connect(t, n1).send("job", numbers(10, "%d")...)
		if got, losses := leaves.count(), n2.Losses(); got != 3 || losses != nil {
			t.Errorf("the member got %d; losses %q", got, losses)
		}
	})
}

func TestMembersThatStayGetEveryMessageAfterASilence(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net, at2 := newNet(t, newGroup(t)), new(stalls)
		n1, n2, n3 := net.start("n1"), net.start("n2", at2.configure), net.start("n3")
		resumed, other := connect(t, n2, "job g"), connect(t, n3, "job g")
		at2.interrupt()
		connect(t, n1).send("job", numbers(100, "%d")...)
		if got, rest, losses := resumed.count(), other.count(), n2.Losses(); got != 50 || rest != 50 || losses != nil {
			t.Errorf("the members got %d and %d; losses %q", got, rest, losses)
		}
	})
}
