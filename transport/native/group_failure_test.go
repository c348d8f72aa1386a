package native

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

// refusesBad gives an answer to the events whose payload starts with "bad", and acknowledges the others after a time.
func refusesBad(answer string, work time.Duration) handler {
	return func(ctx context.Context, payload string, progress func()) string {
		if strings.HasPrefix(payload, "bad") {
			return answer
		}
		return acksAfter(work)(ctx, payload, progress)
	}
}

// trickle publishes events on n0 at an interval. Each badEvery-th is bad, unless that is 0. It returns when each good one was
// published.
func (c *groupCluster) trickle(prefix string, events int, interval time.Duration, badEvery int) map[string]time.Time {
	published := map[string]time.Time{}
	for i := range events {
		name := fmt.Sprint(prefix, i, "-")
		if badEvery > 0 && i%badEvery == 0 {
			name = "bad" + name
		} else {
			published[name+"0"] = time.Now()
		}
		c.publish(0, name, 1)
		time.Sleep(interval)
	}
	return published
}

// countLate counts the events that were not acknowledged within a time of their publish.
func (c *groupCluster) countLate(published map[string]time.Time, limit time.Duration) (late int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for payload, at := range published {
		if !c.acked[payload] || c.ackedAt[payload].Sub(at) > limit {
			late++
		}
	}
	return late
}

func (c *groupCluster) wantCounts(acked, setAside int) {
	c.t.Helper()
	virtual.Wait()
	c.with(func() {
		if len(c.acked) != acked || len(c.setAside) != setAside {
			c.t.Errorf("%d acknowledged, %d set aside; want %d, %d", len(c.acked), len(c.setAside), acked, setAside)
		}
	})
}

func (c *groupCluster) stats() delivery.ReceiverStats {
	return c.nodes[0].hub.Stats().Topics[0].Receivers[0]
}

func TestBadEventsDelayNoGoodOneAndAreSetAsideTogether(t *testing.T) {
	for name, test := range map[string]struct {
		answer   string
		retry    time.Duration
		setAside int
	}{
		"Nak":                 {"-NAK", 5 * time.Second, 20},
		"Nak without --retry": {"-NAK", 0, 0},
		"Term":                {"+TERM", 0, 20},
		"error":               {"-ERR invalid", 0, 20},
		"error with --retry":  {"-ERR invalid", 5 * time.Second, 20},
		"no answer":           {"", 5 * time.Second, 20},
	} {
		t.Run(name, func(t *testing.T) {
			onEitherNode(t, test.retry, func(t *testing.T, c *groupCluster, at int) {
				c.work(at, "orders", refusesBad(test.answer, time.Millisecond))
				time.Sleep(time.Second)
				published := c.trickle("e", 200, 10*time.Millisecond, 10)
				if late := c.countLate(published, 10*time.Millisecond); late > 0 {
					t.Errorf("%d good events have waited", late)
				}
				if test.answer != "" {
					time.Sleep(7 * time.Second)
					c.wantCounts(180, test.setAside)
					return
				}
				c.trickle("later", 40, 2*time.Second, 0) // more than have failed, after their first timeout
				c.trickle("last", 40, 100*time.Millisecond, 0)
				time.Sleep(2 * time.Minute)
				c.wantCounts(260, test.setAside)
			})
		})
	}
}

func TestErrorsBeyondTheLimitOfRepeatsDoNotStopTheGroup(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.publish(0, "bad", 2*maxRepeats)
		c.publish(0, "e", 100)
		c.work(at, "orders", refusesBad("-ERR invalid", 0))
		time.Sleep(time.Second)
		c.want(100, 2*maxRepeats, 0)
	})
}

func TestWorkerThatAnswersOnlyErrorsGetsFewEvents(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", answers("-ERR database is down"))
		c.work(0, "orders", acksAfter(5*time.Millisecond))
		time.Sleep(time.Second)
		c.trickle("e", 500, 10*time.Millisecond, 0)
		c.with(func() {
			if len(c.setAside) > brokenAfter+5 || len(c.acked)+len(c.setAside) != 500 {
				t.Errorf("%d acknowledged, %d set aside", len(c.acked), len(c.setAside))
			}
		})
	})
}

func TestRefusingWorkerGetsOneEventASecondUntilItRecovers(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		repaired := time.Now().Add(6 * time.Second)
		broken := c.work(at, "orders", func(ctx context.Context, payload string, progress func()) string {
			if time.Now().Before(repaired) {
				return "-NAK"
			}
			return acksAfter(20*time.Millisecond)(ctx, payload, progress)
		})
		for range 3 {
			c.work(0, "orders", acksAfter(20*time.Millisecond))
		}
		time.Sleep(time.Second)
		published := c.trickle("e", 500, 10*time.Millisecond, 0)
		time.Sleep(100 * time.Millisecond)
		if late := c.countLate(published, 40*time.Millisecond); late > brokenAfter+5 {
			t.Errorf("%d events have waited", late)
		}
		c.trickle("later", 300, 10*time.Millisecond, 0)
		time.Sleep(time.Second)
		c.wantCounts(800, 0)
		c.with(func() {
			if broken.handled < 10 {
				t.Errorf("the repaired worker has handled %d events", broken.handled)
			}
		})
	})
}

func TestOutageOfAllWorkersSetsOneEventAsidePerRetry(t *testing.T) {
	for name, spared := range map[string]string{"complete": "none", "sparing a tenth": "7-0"} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := startGroupCluster(t, 1, 5*time.Second)
				end := time.Now().Add(20 * time.Second)
				for range 4 {
					c.work(0, "orders", func(_ context.Context, payload string, _ func()) string {
						if time.Now().Before(end) && !strings.HasSuffix(payload, spared) {
							return "-NAK"
						}
						return "+ACK"
					})
				}
				c.trickle("e", 250, 100*time.Millisecond, 0)
				time.Sleep(lastBackoff)
				c.wantCounts(247, 3)
			})
		})
	}
}

func TestFrozenWorkerHasNoEventSetAside(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		thaw := time.Now().Add(5 * time.Minute)
		c.work(at, "orders", func(ctx context.Context, payload string, progress func()) string {
			return acksAfter(time.Until(thaw))(ctx, payload, progress)
		})
		c.publish(0, "e", 300)
		time.Sleep(6 * time.Minute)
		c.wantCounts(300, 0)
	})
}

func TestHungWorkerGetsNoRepeatAndOneEventPerTimeout(t *testing.T) {
	onEitherNode(t, time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", frozen)
		c.work(0, "orders", acksAfter(1500*time.Millisecond))
		c.work(0, "orders", acksAfter(1500*time.Millisecond))
		time.Sleep(time.Second)
		published := c.trickle("e", 300, time.Second, 0)
		time.Sleep(70 * time.Second)
		c.wantCounts(300, 0)
		if twice, once := c.countLate(published, 70*time.Second), c.countLate(published, time.Minute); twice > 0 || once > 12 {
			t.Errorf("%d events have waited for one timeout, and %d for two", once, twice)
		}
	})
}

// refusesBadAtFirst calls Nak so many times for each event whose payload starts with "bad". It must serve one worker.
func refusesBadAtFirst(times int) handler {
	refused := map[string]int{}
	return func(_ context.Context, payload string, _ func()) string {
		if !strings.HasPrefix(payload, "bad") || refused[payload] == times {
			return "+ACK"
		}
		refused[payload]++
		return "-NAK"
	}
}

// besideAHungWorker starts a worker that holds one event, and one that calls Nak so many times for each bad event.
func (c *groupCluster) besideAHungWorker(hungAt, naks int) {
	c.work(hungAt, "orders", frozen)
	c.publish(0, "held", 1)
	time.Sleep(time.Second)
	c.work(0, "orders", refusesBadAtFirst(naks))
}

func TestOneNakSendsNoRepeatToAWorkerThatIsStuck(t *testing.T) {
	for _, prefetch := range []int{0, 1} {
		onEitherNode(t, time.Minute, func(t *testing.T, c *groupCluster, at int) {
			c.setPrefetch(prefetch)
			c.besideAHungWorker(at, 1)
			published := c.trickle("e", 40, time.Second, 10)
			if late := c.countLate(published, time.Second); late > 0 {
				t.Errorf("%d good events have waited with a prefetch of %d", late, prefetch)
			}
			c.wantCounts(40, 0)
		})
	}
}

func TestHungWorkerHasNoEventSetAsideThatRecoversSoon(t *testing.T) {
	for _, prefetch := range []int{0, 1} {
		// From four Naks in a row on, the hung worker is tried too.
		for naks, within := range map[int]time.Duration{2: 5 * time.Minute, 3: 5 * time.Minute, 12: time.Hour} {
			t.Run(fmt.Sprintf("prefetch %d, %d Naks", prefetch, naks), func(t *testing.T) {
				onEitherNode(t, time.Minute, func(t *testing.T, c *groupCluster, at int) {
					c.setPrefetch(prefetch)
					c.besideAHungWorker(at, naks)
					c.trickle("e", 140, 200*time.Millisecond, 10)
					time.Sleep(within)
					c.wantCounts(141, 0)
				})
			})
		}
	}
}

func TestBacklogCostsARefusedEventNoAttempt(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		refuses := refusesBadAtFirst(6) // five delays and attempts take 3.55 s, and six 5.55 s
		c.work(at, "orders", func(ctx context.Context, payload string, progress func()) string {
			acksAfter(400*time.Millisecond)(ctx, payload, progress)
			return refuses(ctx, payload, progress)
		})
		c.trickle("e", 100, 0, 10)
		time.Sleep(2 * time.Minute)
		c.wantCounts(100, 0)
	})
}

func TestTimeThatAWorkerSpendsOnAnEventCountsForRetry(t *testing.T) {
	onEitherNode(t, time.Minute, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", func(ctx context.Context, payload string, progress func()) string {
			for range 2 {
				acksAfter(10*time.Second)(ctx, payload, progress)
				progress()
			}
			return "-NAK"
		})
		c.publish(0, "e", 1)
		time.Sleep(5 * time.Minute)
		c.want(0, 1, 3)
	})
}

func TestWorkOnAJobBeginsWithTheLastAnswerToAnEarlierOne(t *testing.T) {
	worker := new(subscription)
	var all jobs
	for i := range byte(5) {
		all.list = append(all.list, job{token: token{i + 1}, worker: worker, began: int64(i)})
	}
	took := func(number byte) time.Duration { return all.took(token{number}, 100) }
	if first, last, unknown := took(1), took(5), took(6); first != 100 || last != 96 || unknown != 0 {
		t.Errorf("before an answer: got %v, %v and %v", first, last, unknown)
	}
	all.noteAnswer(token{1}, verdictDone, 10, time.Second)
	all.noteAnswer(token{3}, verdictFailed, 30, time.Second)
	if second, fourth, fifth := took(2), took(4), took(5); second != 90 || fourth != 70 || fifth != 70 {
		t.Errorf("after two answers: got %v, %v and %v", second, fourth, fifth)
	}
}

func TestLaterJobsRestartAtMostOncePerInterval(t *testing.T) {
	worker := new(subscription)
	var all jobs
	for i := range byte(5) {
		all.list = append(all.list, job{token: token{i + 1}, worker: worker})
	}
	for _, step := range []struct {
		answered byte
		now      int64
		want     int
	}{{5, 10, 0}, {1, 11, 3}, {2, 20, 0}, {3, 21, 1}} {
		if got := all.noteAnswer(token{step.answered}, verdictDone, step.now, 10); len(got) != step.want {
			t.Errorf("at %d, %d jobs have restarted, want %d", step.now, len(got), step.want)
		}
	}
}

func TestAnswerEndsAWorkersHang(t *testing.T) {
	for _, v := range []verdict{verdictDone, verdictFailed, verdictTerminated, verdictWorking} {
		worker := new(subscription)
		worker.work.noteEnd(worker.work.begin(), true)
		all := jobs{list: []job{{token: token{1}, worker: worker, number: worker.work.begin()}}}
		all.noteAnswer(token{1}, v, 0, time.Second)
		if hung := worker.work.hung.Load(); hung != (v == verdictWorking) {
			t.Errorf("after the verdict %c, hung is %t", v, hung)
		}
	}
}

func TestTimeoutsOfANodeCountAsItsLoad(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, 0)
		c.work(1, "orders", frozen)
		c.work(0, "orders", acksAfter(100*time.Millisecond))
		time.Sleep(time.Second)
		c.publish(0, "first", 100)
		time.Sleep(70 * time.Second)
		c.publish(0, "second", 20)
		time.Sleep(10 * time.Second)
		c.wantCounts(119, 0) // all but the one that tries the node again
	})
}

func TestNoEventWaitsForTwoTimeoutsBesideSeveralHungWorkers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, 5*time.Second)
		for _, node := range []int{0, 1, 1} {
			c.work(node, "orders", frozen)
		}
		for range 3 {
			c.work(0, "orders", acksAfter(400*time.Millisecond))
		}
		time.Sleep(time.Second)
		published := c.trickle("e", 300, 0, 0)
		time.Sleep(3 * time.Minute)
		if late := c.countLate(published, 110*time.Second); late > 0 {
			t.Errorf("%d events have waited for two timeouts", late)
		}
	})
}

func TestRepeatsLeaveARefusingWorkerOnceAHungOneIsReplaced(t *testing.T) {
	for _, events := range []int{2, 100} {
		onEitherNode(t, time.Minute, func(t *testing.T, c *groupCluster, at int) {
			hung := c.work(1, "orders", frozen)
			c.publish(0, "e", events)
			time.Sleep(time.Second)
			c.work(at, "orders", answers("-NAK"))
			time.Sleep(65 * time.Second)
			hung.kill()
			c.work(1, "orders", acksAfter(time.Millisecond))
			time.Sleep(time.Minute)
			c.wantCounts(events, 0)
		})
	}
}

func TestWorkerThatSkipsAnEventGetsItsRepeatBeforeARefusingOne(t *testing.T) {
	onEitherNode(t, 5*time.Second, func(t *testing.T, c *groupCluster, at int) {
		skipped := false
		c.work(0, "orders", func(context.Context, string, func()) string {
			if !skipped {
				skipped = true
				return ""
			}
			return "+ACK"
		})
		c.publish(0, "skipped", 1)
		time.Sleep(time.Second)
		c.work(at, "orders", answers("-NAK"))
		c.trickle("e", 10, time.Second, 0)
		time.Sleep(2 * time.Minute)
		c.wantCounts(11, 0)
	})
}

func TestRepeatLeavesARefusingWorkerForABusyOne(t *testing.T) {
	onEitherNode(t, time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.work(0, "orders", acksAfter(10*time.Second))
		c.publish(0, "long", 2)
		time.Sleep(time.Second)
		c.work(at, "orders", answers("-NAK"))
		time.Sleep(time.Second)
		c.publish(0, "e", 1)
		time.Sleep(30 * time.Second)
		c.want(3, 0, 2)
	})
}

func TestEventsThatTimeOutTogetherAreRepeatedNewestFirst(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		blocksOnBad := func(ctx context.Context, payload string, progress func()) string {
			if payload == "bad0" {
				return frozen(ctx, payload, progress)
			}
			return "+ACK"
		}
		c.work(at, "orders", blocksOnBad)
		time.Sleep(time.Second)
		c.publish(0, "bad", 1)
		time.Sleep(timeoutSlack / 2)
		c.publish(0, "e", 20)
		time.Sleep(time.Second)
		c.work(at, "orders", blocksOnBad)
		time.Sleep(time.Minute)
		c.want(20, 0, 21)
	})
}

func TestEventThatCrashesTheOnlyWorkerLetsTheOthersPassWithoutRetry(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.publish(0, "e", 1000)
		for range 6 {
			w := c.work(at, "orders", func(ctx context.Context, payload string, progress func()) string {
				if payload == "e150" {
					return frozen(ctx, payload, progress)
				}
				return "+ACK"
			})
			time.Sleep(time.Second)
			w.kill()
			time.Sleep(2 * time.Second)
		}
		c.wantCounts(999, 0)
		if got := c.findings(0); !strings.Contains(got, "keeps failing on an event: \"the worker disconnected") {
			t.Errorf("findings between two crashes: %s", got)
		}
		time.Sleep(time.Minute)
		if got := c.findings(0); !strings.Contains(got, "has no worker") {
			t.Errorf("findings after the last crash: %s", got)
		}
	})
}

func TestStreamOutlastsTheLastWorkerOfANode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, 0)
		w := c.work(1, "orders", frozen)
		c.publish(0, "e", 1)
		time.Sleep(time.Second)
		w.kill()
		time.Sleep(time.Second)
		c.nodes[0].mu.Lock()
		defer c.nodes[0].mu.Unlock()
		if len(c.nodes[0].outlets) != 1 {
			t.Error("the stream has closed, which may hide that the worker was lost")
		}
	})
}

func TestClosedStreamsSetNoEventAside(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, time.Second)
		c.work(1, "orders", frozen)
		c.publish(0, "e", 1)
		for range 6 {
			time.Sleep(10 * time.Second)
			c.setCut("n1", true)
			c.setCut("n1", false)
		}
		time.Sleep(10 * time.Second)
		c.want(0, 0, 6)
	})
}

func TestDelayOfANakIsKeptWithoutAWarningOrADelayedStop(t *testing.T) {
	onEitherNode(t, time.Second, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", answers(`-NAK {"delay": 600000000000}`))
		time.Sleep(time.Second)
		c.publish(0, "e", 1)
		time.Sleep(599 * time.Second)
		c.want(0, 0, 0)
		if got := c.findings(0); got != "[]" {
			t.Errorf("findings: %s", got)
		}
		if s := c.stats(); s.State != "retrying" || s.Queued != 1 || s.LastError != errNak.Error() || time.Since(s.LastFailure) != 599*time.Second {
			t.Errorf("stats: %+v", s)
		}
		began := time.Now()
		if left := c.nodes[0].hub.Drain(t.Context()); left != 1 || time.Since(began) > 0 {
			t.Errorf("Drain left %d events after %v", left, time.Since(began))
		}
		time.Sleep(2 * time.Second)
		c.want(0, 0, 1)
	})
}

func TestStatusSaysThatLaterEventsWaitOnlyAtTheLimitOfRepeats(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.work(0, "orders", refusesBad("-NAK", 0))
		hub := c.nodes[0].hub
		c.publish(0, "bad", 1)
		time.Sleep(20 * time.Second)
		if got := fmt.Sprint(hub.Warnings()); !strings.Contains(got, "keeps failing on an event") || hub.Problems() != nil {
			t.Errorf("after 20 s: %s", c.findings(0))
		}
		time.Sleep(20 * time.Second)
		got := fmt.Sprint(hub.Problems())
		if !strings.Contains(got, "keeps failing on an event") || !strings.Contains(got, "--retry 5s") || strings.Contains(got, "later ones wait") {
			t.Errorf("after 40 s: %s", got)
		}
		c.publish(0, "bad-", maxRepeats-2)
		time.Sleep(time.Second)
		c.publish(0, "a", 1)
		time.Sleep(time.Second)
		c.wantCounts(1, 0)
		c.publish(0, "bad--", 1)
		time.Sleep(time.Second)
		c.publish(0, "b", 1)
		time.Sleep(time.Second)
		c.wantCounts(1, 0)
		if got := fmt.Sprint(hub.Problems()); !strings.Contains(got, "later ones wait") {
			t.Errorf("at the limit: %s", got)
		}
		began := time.Now()
		if left := hub.Drain(t.Context()); left != maxRepeats+1 || time.Since(began) > 0 {
			t.Errorf("Drain left %d events after %v", left, time.Since(began))
		}
	})
}

func TestRepeatWaitsForAPauseAndForAWorker(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		w := c.work(at, "orders", answers("-NAK 10s"))
		time.Sleep(time.Second)
		c.publish(0, "e", 1)
		time.Sleep(time.Second)
		resume := c.nodes[0].hub.Pause()
		time.Sleep(time.Minute)
		c.want(0, 0, 0)
		resume()
		time.Sleep(time.Second)
		c.want(0, 0, 1)
		w.kill()
		time.Sleep(time.Minute)
		if got := c.findings(0); !strings.Contains(got, "has no worker") {
			t.Errorf("findings without a worker: %s", got)
		}
		c.work(at, "orders", acksAfter(10*time.Second))
		time.Sleep(time.Second)
		if got := c.findings(0); strings.Contains(got, "has no worker") {
			t.Errorf("findings with a worker: %s", got)
		}
		time.Sleep(10 * time.Second)
		c.want(1, 0, 2)
		if got, s := c.findings(0), c.stats(); got != "[]" || s.State != "idle" {
			t.Errorf("state %s, and findings %s", s.State, got)
		}
	})
}

func TestRepeatExpiresWithAndWithoutAWorker(t *testing.T) {
	for _, workerStays := range []bool{true, false} {
		t.Run(fmt.Sprint("worker stays: ", workerStays), func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := startGroupCluster(t, 1, 0)
				c.group.do(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders", Durable: true, Keep: time.Second, MaxAge: 15 * time.Second}})
				w := c.work(0, "orders", answers("-NAK 10s"))
				c.publish(0, "e", 3)
				time.Sleep(11 * time.Second)
				if !workerStays {
					w.kill()
				}
				time.Sleep(20 * time.Second)
				c.want(0, 0, 3)
				c.wantEmptyFlight(0)
				if s := c.stats(); s.Expired != 3 || s.Queued != 0 {
					t.Errorf("stats: %+v", s)
				}
			})
		})
	}
}

func TestDelayOfANakDoesNotOutlastTheMaxAge(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.group.do(t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders", Durable: true, Keep: time.Second, MaxAge: 15 * time.Second}})
		c.publish(0, "e", 1)
		time.Sleep(time.Second)
		c.work(0, "orders", answers("-NAK 1h"))
		time.Sleep(16 * time.Second)
		c.want(0, 0, 0)
		if s := c.stats(); s.Expired != 1 {
			t.Errorf("stats: %+v", s)
		}
	})
}

func TestEventThatCannotBeSetAsideIsRepeatedAlone(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.with(func() { c.diskFull = true })
		c.work(0, "orders", refusesBad("+TERM no such customer", 0))
		c.publish(0, "bad", 1)
		published := c.trickle("e", 40, time.Second, 0)
		got := fmt.Sprint(c.nodes[0].hub.Problems())
		if !strings.Contains(got, "cannot be set aside") || !strings.Contains(got, "no such customer") || c.countLate(published, 0) > 0 {
			t.Errorf("%d good events have waited; problems: %s", c.countLate(published, 0), got)
		}
		if !strings.Contains(got, "; repair the receiver") || strings.Contains(got, "--retry") {
			t.Errorf("the advice does not help: %s", got)
		}
		c.with(func() { c.diskFull = false })
		time.Sleep(lastBackoff)
		c.wantCounts(40, 1)
		if s := c.stats(); s.Queued != 0 || s.State != "idle" {
			t.Errorf("stats: %+v", s)
		}
	})
}

func TestHandOverRecallsTheRepeats(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", refusesBad("-NAK 1h", time.Hour))
		c.publish(0, "bad", 5)
		c.publish(0, "e", 2)
		time.Sleep(time.Second)
		hub := c.nodes[0].hub
		defer hub.Pause()()
		parcels, err := hub.Peek(t.Context(), 100, 1<<20)
		c.wantEmptyFlight(0)
		events := 0
		for _, p := range parcels {
			events += len(p.Events)
		}
		if err != nil || events != 7 {
			t.Errorf("%d events can be handed over: %v", events, err)
		}
	})
}

func TestClientHoldsLimitedBytesFromAllNodesAndGetsTheRestLater(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 5, time.Second)
		start := time.Now().Add(30 * time.Second)
		c.work(0, "orders", func(ctx context.Context, payload string, progress func()) string {
			return acksAfter(time.Until(start))(ctx, payload, progress)
		})
		for node := range 5 {
			c.publish(node, fmt.Sprint(node, strings.Repeat("x", 1000<<10)), 8)
		}
		time.Sleep(20 * time.Second)
		c.with(func() {
			if got := len(c.received); got != maxJobBytes/(1000<<10) {
				t.Errorf("the worker holds %d events", got)
			}
		})
		time.Sleep(20 * time.Second)
		c.want(40, 0, 0)
	})
}
