package native

import (
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
)

func TestEventsForOneBusyWorkerAreSentAboutOnce(t *testing.T) {
	needs.Time(t)
	for name, work := range map[string]time.Duration{"20 a second": 50 * time.Millisecond, "one in two seconds": 2 * time.Second} {
		t.Run(name, func(t *testing.T) {
			onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
				const size = 100_000
				total := c.addBacklogs(40, 25, size)
				c.rate.Store(1000 * mbit)
				c.workAt(at, "jobs.*", pace{work: work})
				time.Sleep(time.Duration(total)*work + time.Second) // the worker is never idle
				c.want(total, 0, 0)

				attempts := 0
				for _, s := range c.nodes[0].allSenders() {
					attempts += s.attempts()
				}
				if crossed := int(c.sentBytes.Load() / size); attempts < total || max(attempts, crossed) > 2*total {
					t.Errorf("%d events needed %d attempts, and the line has carried the bytes of %d", total, attempts, crossed)
				}
				t.Logf("%d events, %d attempts", total, attempts)
			})
		})
	}
}

// attempts counts those that the sender has begun. It waits until the sender is idle, and keeps it so meanwhile.
func (s *groupSender) attempts() (count int) {
	virtual.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, load := range s.nodes.loads {
		count += int(load.begun.Load())
	}
	return count
}

// allSenders returns the senders that have run since their last new member.
func (n *groupNode) allSenders() (all []*groupSender) {
	n.waitingSenders.mu.Lock()
	defer n.waitingSenders.mu.Unlock()
	for s := range n.waitingSenders.byGroup["billing"] {
		all = append(all, s)
	}
	return all
}

func TestNewWorkerEndsAThrottleAtOnce(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.work(at, "orders", frozen).client.EndAnswers() // it stays a member, and takes nothing

		// The first event would open the stream for the answers, and that ends a throttle too.
		connect(t, c.nodes[0].Native, "plain")
		virtual.Wait()

		total := 100
		c.publish(0, "e", total)
		time.Sleep(time.Minute)
		if attempts := c.nodes[0].sender.Load().attempts(); attempts == 0 || attempts > total+20 {
			t.Errorf("%d attempts for %d events that no member takes", attempts, total)
		}

		c.work(at, "orders", frozen)
		time.Sleep(100 * time.Millisecond)
		c.with(func() {
			if len(c.received) < total-20 { // the others wait for their own delays
				t.Errorf("the new worker has got %d of %d events", len(c.received), total)
			}
		})
	})
}

func TestThrottleEndsForAWorkerThatWaitsForABatch(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.workAt(at, "orders", pace{batch: 50})
		time.Sleep(time.Second)
		c.publish(0, "an event of the first kind ", 1)
		a := c.oldestAttempt()
		a.load.throttle.noteRefusal(a.number, 1, a.flight.now())
		c.publish(0, "an event of the second kind ", 49)
		time.Sleep(31 * time.Second)
		c.wantEmptyFlight(0)
	})
}

func TestThrottleHalvesAtARefusalAndGrowsWithAnswers(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var th throttle
		want := func(step string, busy int32, events int) {
			t.Helper()
			if got, _ := th.room(busy, 0, time.Minute); got != events {
				t.Errorf("%s: room for %d events beside %d, want %d", step, got, busy, events)
			}
		}
		th.noteRefusal(1, 20, 0)
		want("after a refusal", 4, 6)
		for _, v := range []verdict{verdictDone, verdictWorking, verdictWorking, verdictFailed} {
			th.noteVerdict(v, 0)
		}
		want("after two answers", 4, 7)
		for range answersPerPlace * groupWindow {
			th.noteVerdict(verdictDone, 0)
		}
		want("after many answers", 100, groupWindow)

		th.noteRefusal(2, 0, 0)
		want("in a pause", 0, 0)
		th.lift(3)
		th.noteRefusal(3, 0, 0)
		want("after a refusal from before a new worker", 0, groupWindow)
	})
}
