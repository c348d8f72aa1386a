package native

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

// wantEmptyFlight checks that a node's sender keeps and counts nothing.
func (c *groupCluster) wantEmptyFlight(node int) {
	c.t.Helper()
	virtual.Wait()
	s := c.nodes[node].sender.Load()
	if s == nil {
		return
	}
	f, r := &s.flight, &s.flight.repeats
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.attempts) != 0 || f.bytes != 0 || len(r.members) != 0 || r.idle() != 0 || r.bytes != 0 || r.sent != 0 || r.sentSuspects != 0 {
		c.t.Errorf("node %d has %d attempts of %d bytes, and the repeats %+v", node, len(f.attempts), f.bytes, *r)
	}
	for id, load := range s.nodes.loads {
		if load.busy.Load() != 0 || load.newEvents.Load() != 0 || load.repeats.Load() != 0 {
			c.t.Errorf("node %d counts attempts at %q", node, id)
		}
	}
}

// oldestAttempt returns the oldest attempt of n0.
func (c *groupCluster) oldestAttempt() *attempt {
	virtual.Wait()
	f := &c.nodes[0].sender.Load().flight
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.attempts[0]
}

func TestOnlyTheFirstVerdictOfAnAttemptCounts(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.work(0, "orders", frozen)
		c.publish(0, "e", 2)
		a := c.oldestAttempt()
		for _, v := range []verdict{verdictDone, verdictDone, verdictFailed, verdictTerminated} {
			a.flight.apply(a, v, nil, nil)
		}
		time.Sleep(time.Second)
		c.want(0, 0, 0)
		if s := c.stats(); s.Delivered != 1 || s.Queued != 1 {
			t.Errorf("stats: %+v", s)
		}
	})
}

func TestWhichVerdictsCountAgainstANode(t *testing.T) {
	for v, want := range map[verdict]int64{verdictFailed: 3, verdictUnsent: 3, verdictLost: 2, verdictTerminated: 2, verdictDone: 0} {
		virtual.Test(t, func(t *testing.T) {
			c := startGroupCluster(t, 1, 0)
			c.work(0, "orders", frozen)
			c.publish(0, "e", 1)
			a := c.oldestAttempt()
			a.load.failures.Store(2)
			a.flight.apply(a, v, nil, nil)
			if got := a.load.failures.Load(); got != want {
				t.Errorf("after the verdict %c, the node has %d failures, want %d", v, got, want)
			}
			virtual.Wait() // a Term writes to the spool's directory
		})
	}
}

func TestWorkersLoadFollowsItsAnswersAndTimeouts(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		client := connect(t, startGroupCluster(t, 1, 0).nodes[0].Native)
		defer client.EndAnswers()
		var source tokenSource
		var worker subscription
		give := func() token {
			j := job{token: source.next(), origin: []byte("00"), worker: &worker, size: 1, since: client.native.budget.Now()}
			client.addJob(j)
			return j.token
		}
		answer := func(job token, text string) {
			client.Acknowledge(appendAnswerSubject(nil, job, "00"), Msg{Data: []byte(text)})
		}
		want := func(step string, busy int32, failures int64) {
			t.Helper()
			virtual.Wait()
			client.jobs.mu.Lock()
			defer client.jobs.mu.Unlock()
			got, jobs := &worker.work, &client.jobs
			if got.busy.Load() != busy || got.failures.Load() != failures || len(jobs.list) != int(busy) || jobs.bytes != int(busy) {
				t.Errorf("%s: busy with %d, %d failures, %d jobs of %d bytes", step, got.busy.Load(), got.failures.Load(), len(jobs.list), jobs.bytes)
			}
		}
		first, second, third := give(), give(), give()
		answer(third, "-NAK")
		answer(second, "+TERM")
		want("the newest are answered", 1, 1)
		answer(first, "+ACK")
		want("the oldest is acknowledged", 0, 0)

		give()
		extended := give()
		time.Sleep(20 * time.Second)
		answer(extended, "+WPI")
		time.Sleep(40 * time.Second)
		want("one has timed out", 1, 1)
		time.Sleep(20 * time.Second)
		want("the extended one has timed out", 0, 2)
		give()
		time.Sleep(time.Minute)
		want("a later one has timed out", 0, 3)
	})
}

func TestClientThatCanAnswerNoMoreGetsNoEvent(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", frozen).client.EndAnswers()
		c.work(at, "orders", acksAfter(0))
		c.publish(0, "e", 20)
		time.Sleep(time.Second)
		c.want(20, 0, 0)
	})
}

func TestMembersOfOtherGroupsAreNoWorkers(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		connect(t, c.nodes[at].Native, "orders other", "orders")
		c.publish(0, "e", 1)
		time.Sleep(time.Second)
		if got, workers := c.findings(0), c.nodes[0].Workers("orders", "billing"); !strings.Contains(got, "has no worker") || workers != 0 {
			t.Errorf("%d workers; findings: %s", workers, got)
		}
	})
}

func TestNewWorkerWakesTheGroupOfEachTopic(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.group.do(t, fsm.CreateTopic{Name: "other"})
		c.group.do(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "other", Durable: true}})
		c.group.do(t, fsm.AddGroup{Topic: "other", Name: "billing"})
		publish(t, c.nodes[0].Native, "other", Message{Data: []byte("other")})
		c.publish(0, "e", 1)
		time.Sleep(time.Minute)
		member := connect(t, c.nodes[0].Native, "* billing")
		defer member.EndAnswers()
		time.Sleep(time.Millisecond)
		if got := member.count(); got != 2 {
			t.Errorf("the worker got %d events at once", got)
		}
	})
}

func TestPrefetchCountsTheMembersOfAllPatterns(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.setPrefetch(1)
		for _, pattern := range []string{"orders", "*", ">"} {
			c.work(at, pattern, frozen)
		}
		c.publish(0, "e", 10)
		time.Sleep(time.Second)
		c.wantReceived(3)
		c.work(at, "orders", frozen)
		time.Sleep(time.Second)
		c.wantReceived(4)
	})
}

func TestRepeatsWaitWhileTheWindowIsFull(t *testing.T) {
	for name, test := range map[string]struct{ events, size int }{"events": {groupWindow, 1}, "bytes": {2, groupWindowBytes / 2}} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := startGroupCluster(t, 1, 0)
				c.work(0, "orders", refusesBad("-NAK 10s", time.Hour))
				c.publish(0, "bad", 1)
				time.Sleep(time.Second)
				c.publish(0, strings.Repeat("x", test.size), test.events)
				time.Sleep(20 * time.Second)
				c.wantReceived(1 + test.events)
				c.want(0, 0, 0)
			})
		})
	}
}

func TestLaterEventsFlowOnceABurstOfTermsIsSetAside(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.publish(0, "bad", 2*maxRepeats)
		c.publish(0, "e", 1)
		f := &c.nodes[0].sender.Load().flight
		f.mu.Lock()
		f.hasWriter = true // as if the disk were slow
		f.mu.Unlock()
		c.work(0, "orders", refusesBad("+TERM", 0))
		time.Sleep(time.Second)
		c.wantCounts(0, 0)
		f.setAsideAll()
		time.Sleep(time.Second)
		c.want(1, 2*maxRepeats, 0)
		c.wantEmptyFlight(0)
	})
}

func TestWorkersAreSilentOnlyWhileTheyOweAnAnswer(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.work(0, "orders", func(ctx context.Context, payload string, progress func()) string {
			if payload == "b1" {
				return frozen(ctx, payload, progress)
			}
			return acksAfter(20*time.Second)(ctx, payload, progress)
		})
		silent := func(after time.Duration) bool {
			time.Sleep(after)
			return strings.Contains(c.findings(0), "do not acknowledge")
		}
		c.publish(0, "a", 1)
		idle := silent(2 * time.Minute)
		c.publish(0, "b", 2)
		working, answered := silent(10*time.Second), silent(35*time.Second)
		c.publish(0, "c", 1) // a further event does not start the time again
		if hung := silent(10 * time.Second); idle || working || answered || !hung {
			t.Errorf("silent when idle: %t, working: %t, 25 s after an answer: %t, and 35 s after it: %t", idle, working, answered, hung)
		}
	})
}

func TestRemovedGroupKeepsNoAttemptOrRepeat(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.setPrefetch(8)
		c.work(at, "orders", func(_ context.Context, payload string, _ func()) string {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.received[payload] > 1 {
				return ""
			}
			return map[string]string{"e0": "-NAK", "e1": "-NAK 1h"}[payload]
		})
		c.publish(0, "e", 3)
		time.Sleep(time.Second)
		c.group.do(t, fsm.DropGroup{Topic: "orders", Name: "billing"})
		time.Sleep(time.Second)
		c.wantEmptyFlight(0)
		n := c.nodes[0]
		if len(n.attempts.byToken) != 0 || len(n.waitingSenders.byGroup) != 0 {
			t.Errorf("%d attempts and %d senders are left", len(n.attempts.byToken), len(n.waitingSenders.byGroup))
		}
	})
}

func TestBrokenStreamEndsOnlyTheAttemptsAtItsNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 3, 0)
		for node := range 3 {
			c.work(node, "orders", frozen)
		}
		c.publish(0, "first", 1) // it opens the streams for answers
		time.Sleep(time.Second)
		c.publish(0, "e", 29)
		time.Sleep(time.Second)
		c.nodes[0].attempts.returnVia(func(via *outlet) bool { return via.node == "n2" })
		time.Sleep(time.Second)
		c.want(0, 0, 10)
	})
}

func TestOnlyAWellFormedSubjectIsAnAnswer(t *testing.T) {
	digits := strings.Repeat("0", len(token{}))
	for name, want := range map[string]bool{
		answerPrefix + digits + ".6": true, answerPrefix + digits + ".": false, answerPrefix + digits + "0.6": false,
		answerPrefix + "x": false, digits + ".6": false,
		jetStreamPrefix + answerPrefix + digits + ".6": true, jetStreamPrefix + digits + ".6": false,
		jetStreamPrefix + jetStreamPrefix + answerPrefix + digits + ".6": false,
	} {
		if got := IsAnswer([]byte(name)); got != want {
			t.Errorf("IsAnswer(%q) = %t", name, got)
		}
	}
	for _, m := range []Msg{{Reply: []byte(digits)}, {Reply: []byte("x"), Data: []byte("A")}} {
		if err := new(router).receiveAnswer(&m); err != errFrame {
			t.Errorf("%v: got %v", m, err)
		}
	}
}

func TestRecallWaitsForTheEventsThatAreBeingSetAside(t *testing.T) {
	var f flight
	f.repeats.add(new(delivery.Event), 1, ending{kind: terminated}, 0, 0)
	f.writing.Lock() // as setAsideNext does
	batch := f.repeats.nextToSetAside()
	recalled := make(chan int, 1)
	go func() { recalled <- len(f.forgetAll()) }()
	for range 10_000 { // virtual time cannot wait for a goroutine that waits for a mutex
		runtime.Gosched()
	}
	f.mu.Lock()
	f.repeats.notStored(batch[0], errors.New("the disk is full"), 0)
	f.mu.Unlock()
	f.writing.Unlock()
	if got := <-recalled; got != 1 {
		t.Errorf("%d events were recalled, want the one that could not be set aside", got)
	}
}

func TestAttemptEndsIfItsStreamClosedBeforeItBegan(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, 0)
		c.work(1, "orders", frozen)
		c.publish(0, "first", 1)
		time.Sleep(time.Second)
		first := c.oldestAttempt()
		first.via.closed.Store(true) // its members are still listed
		defer first.via.closed.Store(false)
		c.publish(0, "second", 1)
		virtual.Wait()
		if !first.flight.hasWaitingRepeats() {
			t.Error("the event waits for its timeout")
		}
	})
}
