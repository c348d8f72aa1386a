package native

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

// mbit is a megabit in bytes.
const mbit = 1_000_000 / 8

// jobNameSize is the length of the start of a payload that identifies it.
const jobNameSize = 16

// addBacklogs gives n0 the topics jobs.0, jobs.1 and so on, each with the group "billing" and with so many events, or as
// many as it accepts. It returns their total.
func (c *groupCluster) addBacklogs(groups, events, size int) (total int) {
	c.t.Helper()
	c.group.do(c.t, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "jobs.>", Durable: true}})
	names := numbers(groups, "jobs.%d")
	for _, name := range names {
		c.group.do(c.t, fsm.CreateTopic{Name: name})
		c.group.do(c.t, fsm.AddGroup{Topic: name, Name: "billing"})
	}

	publisher, data := connect(c.t, c.nodes[0].Native), make([]byte, size)
	for range events {
		for _, name := range names {
			copy(data, fmt.Sprintf("%0*d", jobNameSize, total))
			if publisher.Store([]byte(name), &Msg{Data: data}) {
				total++
			}
		}
		publisher.Flush()
		if err := publisher.Burst().Confirm(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
	}
	return total
}

// consume calls handle with each message of a client until the test ends. Its connection carries rate bytes a second, unless that is 0.
func (c *groupCluster) consume(client *testClient, rate int, handle func(m *Msg)) {
	c.background(func(ctx context.Context) {
		for ctx.Err() == nil {
			taken := client.Take(nil, math.MaxUint64)
			for _, d := range taken {
				for m := new(Msg); d.Next(m); {
					if rate > 0 {
						time.Sleep(time.Duration(len(m.Data)) * time.Second / time.Duration(rate))
					}
					handle(m)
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
}

func (c *groupCluster) background(run func(ctx context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { run(c.t.Context()) })
	c.t.Cleanup(running.Wait)
}

// pace describes a worker that buffers what it reads. The zero value acknowledges everything at once.
type pace struct {
	rate  int           // of its connection, in bytes a second
	work  time.Duration // for each job
	batch int           // it begins only once it has so many jobs
}

// workAt starts a worker, and returns the count of the events that it has got.
func (c *groupCluster) workAt(node int, pattern string, p pace) *atomic.Int64 {
	type received struct{ reply, name string }
	client, buffer, count := connect(c.t, c.nodes[node].Native, pattern+" billing"), make(chan received, 10_000), new(atomic.Int64)
	c.t.Cleanup(client.EndAnswers)
	c.consume(client, p.rate, func(m *Msg) {
		name := string(m.Data[m.Header:][:jobNameSize])
		c.with(func() { c.received[name]++ })
		count.Add(1)
		buffer <- received{string(m.Reply), name}
	})
	c.background(func(ctx context.Context) {
		var batch []received
		for {
			select {
			case r := <-buffer:
				batch = append(batch, r)
			case <-ctx.Done():
				return
			}
			if len(batch) < p.batch {
				continue
			}
			for _, r := range batch {
				time.Sleep(p.work)
				c.with(func() { c.acked[r.name] = true })
				client.Acknowledge([]byte(r.reply), Msg{})
				client.Flush()
			}
			batch = nil
		}
	})
	return count
}

// sendPlain publishes 100 plain messages a second at n0 for so long, and checks that each reaches a node within a limit.
func (c *groupCluster) sendPlain(node int, period, limit time.Duration) {
	c.t.Helper()
	var arrived, longest atomic.Int64
	c.consume(connect(c.t, c.nodes[node].Native, "plain"), 0, func(m *Msg) {
		sent, _ := strconv.ParseInt(string(m.Data), 10, 64)
		longest.Store(max(longest.Load(), time.Now().UnixNano()-sent))
		arrived.Add(1)
	})

	publisher, messages := connect(c.t, c.nodes[0].Native), int64(period/(10*time.Millisecond))
	for range messages {
		publisher.send("plain", fmt.Sprint(time.Now().UnixNano()))
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(limit)
	if took := time.Duration(longest.Load()); arrived.Load() != messages || took > limit {
		c.t.Errorf("%d of %d plain messages have arrived, after up to %v", arrived.Load(), messages, took)
	}
}

func (c *groupCluster) wantNoDrop() {
	c.t.Helper()
	for _, n := range c.nodes {
		if s := n.Stats(); s.Dropped+s.DroppedBetween > 0 {
			c.t.Errorf("node %s has dropped %d events for clients and %d for nodes", n.config.Node, s.Dropped, s.DroppedBetween)
		}
	}
}

func TestBacklogsDrainAtTheSpeedOfASlowLineAndDelayNoPlainMessage(t *testing.T) {
	needs.Time(t)
	for name, test := range map[string]struct{ groups, events, size int }{
		"100 kB": {100, 6, 100_000},
		"600 kB": {100, 1, 600_000},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				c := startGroupCluster(t, 2, 0)
				c.nodes[0].config.AckTimeout = 4 * time.Second // the line needs ten
				total := c.addBacklogs(test.groups, test.events, test.size)
				c.rate.Store(50 * mbit)
				c.workAt(1, "jobs.*", pace{})
				c.sendPlain(1, 10*time.Second, 500*time.Millisecond)
				c.want(total, 0, 0)
			})
		})
	}
}

func TestGroupsTakeTurnsOnASlowLine(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, 0)
		c.addBacklogs(5, 60, 100_000)
		c.rate.Store(50 * mbit)
		c.workAt(1, "jobs.*", pace{})
		c.work(1, "orders", acksAfter(0))
		time.Sleep(time.Second)
		published := c.trickle("e", 10, 100*time.Millisecond, 0)
		time.Sleep(time.Second)
		if late := c.countLate(published, 500*time.Millisecond); late > 0 {
			t.Errorf("%d events of a quiet group have waited for the backlogs of the others", late)
		}
	})
}

func TestPlainFloodDoesNotKeepAGroupFromTheLine(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 2, 0)
		c.rate.Store(8 * mbit)
		c.work(1, "orders", acksAfter(0))
		c.consume(connect(t, c.nodes[1].Native, "flood"), 0, func(*Msg) {})
		flood := func(events int) {
			for range events {
				if err := c.nodes[0].PublishSubject(t.Context(), "flood", Message{Data: make([]byte, 100_000)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		flood(30)
		c.publish(0, "e", 10)
		for range 5 { // the queue keeps 3 MB
			time.Sleep(time.Second)
			flood(10)
		}
		c.want(10, 0, 0)
		time.Sleep(5 * time.Second)
	})
}

func TestDeliveringBacklogsWithAFullSpoolDropsNothing(t *testing.T) {
	for name, test := range map[string]struct{ at, line, connection int }{
		"slow line":                  {at: 1, line: 100 * mbit},
		"slow workers":               {at: 0, connection: 5 * mbit},
		"slow workers at other node": {at: 1, connection: 5 * mbit},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				const groups, spool = 20, 64 << 20
				c := startGroupClusterWithBudget(t, 2, 0, 16<<20, spool)
				total := c.addBacklogs(groups, 120, 30_000)
				for _, n := range c.nodes {
					n.fillSpool(t)
				}

				c.rate.Store(int64(test.line))
				for _, topic := range numbers(groups, "jobs.%d") {
					c.workAt(test.at, topic, pace{rate: test.connection})
				}
				c.sendPlain(1, 15*time.Second, 500*time.Millisecond)
				c.want(total, 0, 0)
				c.wantNoDrop()
			})
		})
	}
}

// fillSpool gives another receiver a backlog that takes the rest of the spool.
func (n *groupNode) fillSpool(t *testing.T) {
	var mu sync.Mutex
	q := n.queues.NewQueue(delivery.Limits{}, delivery.Owner{Lock: &mu, Changed: func() {}})
	for {
		used, limit := n.queues.Spool()
		if memory, _ := n.queues.Memory(); used+memory > limit {
			break
		}
		mu.Lock()
		q.Offer(&delivery.Event{Tail: make([]byte, 100_000)}, n.queues.Now())
		mu.Unlock()
		virtual.Wait()
	}
	t.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		if dropped := q.Counts().Dropped[delivery.QueueFull]; dropped > 0 {
			t.Errorf("another receiver at %s has lost %d events", n.config.Node, dropped)
		}
	})
}

func TestWorkerGetsABatchOfAWholeWindowOverASlowLine(t *testing.T) {
	needs.Time(t)
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		total := c.addBacklogs(1, 160, 100_000)
		c.rate.Store(50 * mbit)
		c.workAt(at, "jobs.0", pace{rate: 50 * mbit, batch: 80})
		time.Sleep(4 * time.Second)
		c.want(total, 0, 0)
	})
}

// clog starts a worker of all groups behind a connection or a line that hardly moves. The backlog of jobs.0 fills its queue.
func (c *groupCluster) clog(node int) {
	c.addBacklogs(1, 30, 100_000)
	c.rate.Store(10_000)
	c.t.Cleanup(connect(c.t, c.nodes[node].Native, "jobs.0 billing", "orders billing").EndAnswers)
	c.t.Cleanup(func() {
		c.rate.Store(0)
		time.Sleep(10 * time.Second) // for the frame that is being written
	})
	time.Sleep(time.Second)
}

func TestQueueWithoutRoomHoldsUpNoOtherWorker(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.clog(at)
		c.publish(0, "e", 500)
		time.Sleep(time.Second)
		c.work(0, "orders", acksAfter(time.Millisecond))
		time.Sleep(time.Second)
		c.want(500, 0, 0)
	})
}

func TestWorkerStandsInForOneWithoutRoomOnlyWithinItsShare(t *testing.T) {
	needs.Time(t)
	for name, test := range map[string]struct {
		prefetch int
		handle   handler
		want     int
	}{
		"prefetch":    {prefetch: 2, handle: frozen, want: 2},
		"no prefetch": {handle: frozen, want: groupWindow / 2},
		"broken":      {handle: answers("-ERR down"), want: brokenAfter},
	} {
		t.Run(name, func(t *testing.T) {
			onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
				c.clog(at)
				c.setPrefetch(test.prefetch)
				c.work(0, "orders", test.handle)
				c.trickle("e", 200, time.Millisecond, 0)
				c.wantReceived(test.want)
			})
		})
	}
}

func TestPrefetchHoldsWithinAStep(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.clog(at)
		c.setPrefetch(2)
		c.publish(0, "e", 10)
		c.work(0, "orders", frozen)
		time.Sleep(time.Second)
		c.wantReceived(2)
	})
}

func TestRepeatWaitsForTheRoomOfAHealthyWorker(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		c.clog(at)
		c.work(0, "orders", answers("-NAK"))
		c.publish(0, "e", 1)
		time.Sleep(5 * time.Second)
		c.want(0, 0, 1) // its second failure puts that worker into a worse class
	})
}

func TestClosedQueueWakesItsSenders(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := startGroupCluster(t, 1, 0)
		c.addBacklogs(1, 30, 100_000)
		clogged := connect(t, c.nodes[0].Native, "> billing")
		defer clogged.EndAnswers()
		time.Sleep(time.Second)
		c.publish(0, "e", 1)
		time.Sleep(time.Second)
		clogged.Close()
		time.Sleep(time.Second)
		if got := c.findings(0); !strings.Contains(got, `topic "orders" has no worker`) {
			t.Errorf("findings: %s", got)
		}
	})
}

func TestSenderWaitsForTheStepsOfOthers(t *testing.T) {
	onEitherNode(t, 0, func(t *testing.T, c *groupCluster, at int) {
		worker := connect(t, c.nodes[at].Native, "orders billing")
		defer worker.EndAnswers()
		var received atomic.Int64
		c.consume(worker, 0, func(*Msg) { received.Add(1) })
		time.Sleep(time.Second)
		q := worker.queue
		for o := range c.nodes[0].outlets {
			if at != 0 {
				q = o.queue
			}
		}
		for range maxSteps {
			if !q.beginStep() {
				t.Fatal("an empty queue refuses a step")
			}
		}

		c.publish(0, "e", 3)
		time.Sleep(time.Second)
		if n := received.Load(); n != 0 {
			t.Errorf("%d events were sent, although other senders may fill the queue", n)
		}
		q.endStep()
		virtual.Wait()
		if n := received.Load(); n != 3 {
			t.Errorf("%d events were sent after a step had ended, want 3", n)
		}
	})
}
